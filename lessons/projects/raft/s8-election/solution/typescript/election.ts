// Leader election: section 5.2 of the Raft paper.

import { ELECTION_TIMEOUT_MAX, ELECTION_TIMEOUT_MIN } from "./config.ts";
import type { VoteRequest, VoteResponse } from "./messages.ts";
import { Node } from "./node.ts";

export class Election extends Node {
  /** Returns the next timeout in milliseconds. Called whenever the election timer restarts. */
  electionTimeout(): number {
    return ELECTION_TIMEOUT_MIN + Math.random() * (ELECTION_TIMEOUT_MAX - ELECTION_TIMEOUT_MIN);
  }

  /** Returns whether `count` nodes are a majority of the cluster. */
  isMajority(count: number): boolean {
    return 2 * count > this.peers.length + 1;
  }

  /** Called with the term of every request and response, before its handler. */
  observeTerm(term: number): void {
    if (term > this.term) {
      this.save(term, null);
      this.state = "follower";
      this.leader = null;
    }
  }

  /** Called when the election timer of a follower or candidate expires. */
  startElection(): void {
    this.save(this.term + 1, this.id);
    this.state = "candidate";
    this.leader = null;
    this.votes.clear();
    this.requestVotes();
    this.countVote(this.id);
  }

  /** Grants or denies this node's vote. */
  handleVoteRequest(request: VoteRequest): VoteResponse {
    const isFree = this.votedFor === null || this.votedFor === request.candidateId;
    const voteGranted = request.term === this.term && isFree;
    if (voteGranted) {
      this.save(this.term, request.candidateId);
      this.resetElectionTimer();
    }
    return { term: this.term, voteGranted };
  }

  /** Called for each response to `requestVotes`, however late it arrives. */
  handleVoteResponse(peer: string, response: VoteResponse): void {
    if (this.state === "candidate" && response.term === this.term && response.voteGranted) {
      this.countVote(peer);
    }
  }

  private countVote(voter: string): void {
    this.votes.add(voter);
    if (this.isMajority(this.votes.size)) this.becomeLeader();
  }

  /** Called for each heartbeat. Returns whether its sender leads the current term. */
  acceptLeader(term: number, leader: string): boolean {
    if (term < this.term) return false;
    this.state = "follower";
    this.leader = leader;
    this.resetElectionTimer();
    return true;
  }
}
