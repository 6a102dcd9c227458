// The election rules. Member calls these methods when a message arrives or a timer fires.

import { Member } from "./member.ts";
import { type Ack, broadcast } from "./messages.ts";

export class Election extends Member {
  /** Decides on a request for a vote. `this.term` is already at least `term`. */
  grantVote(term: number, candidate: string): boolean {
    // Exercise (step 2): vote for at most one candidate per term.
    return false;
  }

  /** Runs when no leader has been heard from for an election timeout. */
  async campaign(): Promise<void> {
    // Exercise (step 3): start a new term, ask for votes, and lead if a majority agrees.
  }

  /** Runs at regular intervals while this server is the leader of `term`. */
  async heartbeat(term: number): Promise<void> {
    for await (const ack of broadcast<Ack>("heartbeat", { term })) {
      // Exercise (step 6, optional): step down unless a majority responds with "ok".
    }
  }
}
