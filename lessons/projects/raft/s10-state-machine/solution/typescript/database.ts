// The replicated state machine: a map that every node builds from the same log.

import { isDeepStrictEqual } from "node:util";
import { type Command, LostLeadership, NotLeader, type Result, type Store } from "./commands.ts";
import type { LogNode } from "./log_node.ts";
import { Waiter } from "./waiter.ts";

export class Database implements Store {
  readonly node: LogNode;
  readonly data = new Map<string, unknown>();
  /** The index of the last entry that `data` reflects. */
  lastApplied = 0;
  /** By the index of the request's entry. */
  readonly waiters = new Map<number, Waiter>();

  constructor(node: LogNode) {
    this.node = node;
    node.onCommit = () => this.applyCommitted();
  }

  contents(): Map<string, unknown> {
    return this.data;
  }

  /** Executes a committed command. The outcome must depend only on it and on `data`. */
  apply(command: Command): Result {
    const { key } = command;
    let ok = true;
    if (command.type === "SET") {
      this.data.set(key, command.value);
    } else if (command.type === "DELETE") {
      this.data.delete(key);
    } else if (command.type === "CAS") {
      ok = isDeepStrictEqual(this.data.get(key), command.from);
      if (ok) this.data.set(key, command.to);
    }
    return { value: this.data.get(key) ?? null, ok };
  }

  /** Handles a client's request. After NotLeader, the caller forwards it to the leader. */
  async execute(command: Command): Promise<Result> {
    if (this.node.state !== "leader") throw new NotLeader();
    // Reads go through the log too: only a commit proves that this node still leads.
    const entry = this.node.propose(command);
    const waiter = new Waiter(entry.term);
    this.waiters.set(entry.index, waiter);
    return waiter.wait();
  }

  /** Called on every node after its commit index has advanced, possibly by many entries. */
  applyCommitted(): void {
    while (this.lastApplied < this.node.commitIndex) {
      this.lastApplied++;
      const entry = this.node.log.entry(this.lastApplied);
      const command = entry.command as Command | null;
      const result = command && this.apply(command);
      const waiter = this.waiters.get(entry.index);
      this.waiters.delete(entry.index);
      // A later leader may have put a different entry at this index.
      if (result && waiter?.term === entry.term) waiter.resolve(result);
      else waiter?.reject(new LostLeadership());
    }
  }
}
