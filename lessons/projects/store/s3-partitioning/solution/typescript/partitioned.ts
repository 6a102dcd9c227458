// A store that keeps each key on exactly one server, its owner.

import { failure, type Operation, type Reply, Store } from "./base.ts";
import { log, MEMBERS, NODE_ID } from "./config.ts";
import * as peers from "./peers.ts";
import { Ring } from "./ring.ts";
import { Shard } from "./shard.ts";

const TIMEOUT_MS = 1000;
// After a failed call, requests for that owner are refused for this long.
const COOLDOWN_MS = 2000;

export class PartitionedStore extends Store {
  readonly ring = new Ring([...MEMBERS.keys()]);
  readonly shard = new Shard();
  private readonly retryAt = new Map<string, number>();

  constructor() {
    super();
    // A forwarded operation goes straight to the shard, so it cannot travel in a loop.
    peers.handlers.set("execute", (operation: Operation) => this.shard.execute(operation));
  }

  localKeys(): string[] {
    return [...this.shard.values.items.keys()];
  }

  async handle(operation: Operation): Promise<Reply> {
    const owner = this.ring.owner(operation.key);
    if (owner === NODE_ID) return this.shard.execute(operation);
    if (this.isSuspected(owner)) {
      // Nothing was sent, so the operation certainly had no effect.
      return failure(503, "Owner unavailable", { owner });
    }
    try {
      return await peers.call<Reply>(owner, "execute", operation, TIMEOUT_MS);
    } catch {
      if (!this.isSuspected(owner)) log(`${owner} does not respond`);
      this.retryAt.set(owner, performance.now() + COOLDOWN_MS);
      return failure(504, "Owner did not respond", { owner, outcome: "unknown" });
    }
  }

  private isSuspected(owner: string): boolean {
    return performance.now() < (this.retryAt.get(owner) ?? 0);
  }
}
