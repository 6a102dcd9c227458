// Leader election: section 5.2 of the Raft paper.

import { ELECTION_TIMEOUT_MAX, ELECTION_TIMEOUT_MIN } from "./config.ts";
import type { VoteRequest, VoteResponse } from "./messages.ts";
import { Node } from "./node.ts";

export class Election extends Node {
  /** Returns the next timeout in milliseconds. Called whenever the election timer restarts. */
  electionTimeout(): number {
    // Exercise (step 1): choose a random timeout between these limits.
    return (ELECTION_TIMEOUT_MIN + ELECTION_TIMEOUT_MAX) / 2;
  }

  /** Returns whether `count` nodes are a majority of the cluster. */
  isMajority(_count: number): boolean {
    // Exercise (step 2): the cluster is `this.peers` plus this node.
    return false;
  }

  /** Called with the term of every request and response, before its handler. */
  observeTerm(_term: number): void {
    // Exercise (step 3): enter a later term as a follower.
  }

  /** Called when the election timer of a follower or candidate expires. */
  startElection(): void {
    // Exercise (step 4): become a candidate in the next term, and request votes.
  }

  /** Grants or denies this node's vote. */
  handleVoteRequest(_request: VoteRequest): VoteResponse {
    // Exercise (step 5): vote for at most one candidate per term.
    return { term: this.term, voteGranted: false };
  }

  /** Called for each response to `requestVotes`, however late it arrives. */
  handleVoteResponse(_peer: string, _response: VoteResponse): void {
    // Exercise (step 6): count the vote, and become the leader with a majority.
  }

  /** Called for each heartbeat. Returns whether its sender leads the current term. */
  acceptLeader(_term: number, _leader: string): boolean {
    // Exercise (step 7): follow the sender, unless its term has ended.
    return false;
  }
}
