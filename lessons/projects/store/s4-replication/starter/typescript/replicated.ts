// A store that keeps every key on all servers. Only the leader accepts writes.

import type { Operation, Reply } from "./base.ts";
import { LeaderStore } from "./leader_store.ts";

export class ReplicatedStore extends LeaderStore {
  async write(operation: Operation): Promise<Reply> {
    // Exercise (step 4): refuse the write unless this server is the leader.
    const [entry, reply] = this.newEntry(operation);
    // Exercise (step 5): replace the next line. Reply only once a majority has the entry.
    this.replica.merge([entry]);
    return reply;
  }
}
