// A replicated store in which each read chooses its consistency.

import { failure, type Operation, type Reply } from "./base.ts";
import { MAJORITY, NODE_ID } from "./config.ts";
import { type Ack, broadcast, TIMEOUT_MS } from "./messages.ts";
import * as peers from "./peers.ts";
import { serveQuorumReads } from "./quorum.ts";
import { type Entry, isNewer } from "./replica.ts";
import { ReplicatedStore } from "./replicated.ts";

/** Returns the first responses that form a majority, or null if too few servers respond. */
export async function askMajority<T>(name: string, message: object): Promise<T[] | null> {
  const responses: T[] = [];
  for await (const response of broadcast<T>(name, message)) {
    responses.push(response);
    if (responses.length >= MAJORITY) return responses;
  }
  return null;
}

export class TunableStore extends ReplicatedStore {
  constructor() {
    super();
    serveQuorumReads(this.replica);
    // A forwarded write is never forwarded again, so it cannot travel in a loop.
    peers.handlers.set("write", (operation: Operation) => super.write(operation));
  }

  async read(operation: Operation): Promise<Reply> {
    if (operation.consistency === "eventual") return super.read(operation);
    const entries = await askMajority<Entry>("get", { key: operation.key });
    if (entries === null) return failure(503, "Read quorum not reached");
    const newest = entries.reduce((a, b) => (isNewer(b, a) ? b : a));
    // If the responses agree, a majority already has the entry.
    if (entries.some((entry) => isNewer(newest, entry))) {
      const acks = await askMajority<Ack>("repair", { entry: newest });
      if (acks === null) return failure(503, "Read repair failed");
    }
    return this.readReply(newest, "strong");
  }

  async write(operation: Operation): Promise<Reply> {
    const leader = this.election.leaderId;
    if (leader === null || leader === NODE_ID) return super.write(operation);
    try {
      // The leader may itself wait for TIMEOUT_MS before it replies.
      return await peers.call<Reply>(leader, "write", operation, 1.5 * TIMEOUT_MS);
    } catch {
      return failure(504, "Leader did not respond", { outcome: "unknown" });
    }
  }
}
