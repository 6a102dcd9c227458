// A replicated store in which each read chooses its consistency.

import type { Operation, Reply } from "./base.ts";
import * as peers from "./peers.ts";
import { serveQuorumReads } from "./quorum.ts";
import { ReplicatedStore } from "./replicated.ts";

/** Returns the first responses that form a majority, or null if too few servers respond. */
export async function askMajority<T>(name: string, message: object): Promise<T[] | null> {
  // Exercise (step 2): broadcast the message and collect the responses.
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
    // Exercise (steps 3 and 4): if the client asks for a strong read, consult a majority.
    // Exercise (step 5): make sure that a majority has the result before returning it.
    return super.read(operation);
  }

  async write(operation: Operation): Promise<Reply> {
    // Exercise (step 6, optional): forward the write if another server is the leader.
    return super.write(operation);
  }
}
