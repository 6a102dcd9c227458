// A store that keeps every key on all servers. Only the leader accepts writes.

import { failure, type Operation, type Reply } from "./base.ts";
import { MAJORITY } from "./config.ts";
import { LeaderStore } from "./leader_store.ts";
import { type Ack, broadcast } from "./messages.ts";

export class ReplicatedStore extends LeaderStore {
  async write(operation: Operation): Promise<Reply> {
    if (this.election.role !== "leader") return this.notLeader();
    const [entry, reply] = this.newEntry(operation);
    let acks = 0;
    for await (const ack of broadcast<Ack>("replicate", { entry })) {
      if (ack.ok) acks += 1;
      if (acks >= MAJORITY) return reply;
    }
    // At least this replica has the entry, so it may still spread to the others.
    return failure(504, "Write quorum not reached", { outcome: "unknown" });
  }
}
