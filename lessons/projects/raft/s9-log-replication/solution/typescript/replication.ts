// Log replication and the commit rule: sections 5.3 and 5.4 of the Raft paper.

import { LogNode } from "./log_node.ts";
import type { AppendRequest, AppendResponse } from "./messages.ts";

export class Replication extends LogNode {
  /** Called when this node has become the leader. */
  beginTerm(): void {
    for (const peer of this.peers) {
      this.nextIndex[peer] = this.log.lastIndex + 1;
      this.matchIndex[peer] = 0;
    }
    // Entries of earlier terms are committed only together with one of this term.
    this.propose(null);
  }

  /** Returns the leader's next request to `peer`, which also serves as a heartbeat. */
  appendRequest(peer: string): AppendRequest {
    const previous = this.nextIndex[peer] - 1;
    return {
      term: this.term,
      leaderId: this.id,
      prevLogIndex: previous,
      prevLogTerm: this.log.termAt(previous) ?? 0,
      entries: this.log.batch(previous + 1),
      leaderCommit: this.commitIndex,
    };
  }

  /** Makes this node's log match the leader's. */
  handleAppendRequest(request: AppendRequest): AppendResponse {
    if (!this.acceptLeader(request.term, request.leaderId)) {
      return { term: this.term, success: false };
    }
    const previous = request.prevLogIndex;
    if (this.log.termAt(previous) !== request.prevLogTerm) {
      return { term: this.term, success: false, conflictIndex: this.conflict(previous) };
    }
    for (const entry of request.entries) {
      // A delayed request must not remove entries that match.
      if (this.log.termAt(entry.index) !== entry.term) {
        this.log.truncate(entry.index);
        this.log.append(entry);
      }
    }
    // Entries beyond this request may be left over from a deposed leader.
    this.commit(Math.min(request.leaderCommit, previous + request.entries.length));
    return { term: this.term, success: true };
  }

  /** Returns where to resume after a mismatch at `index`, skipping a whole term at once. */
  private conflict(index: number): number {
    if (index > this.log.lastIndex) return this.log.lastIndex + 1;
    let first = index;
    while (first > 1 && this.log.termAt(first - 1) === this.log.termAt(index)) first--;
    return Math.max(first, this.commitIndex + 1);
  }

  /** Called only while this node still leads the term in which it sent `request`. */
  handleAppendResponse(peer: string, request: AppendRequest, response: AppendResponse): void {
    if (response.success) {
      // The log may have grown since the request was sent.
      this.matchIndex[peer] = request.prevLogIndex + request.entries.length;
      this.nextIndex[peer] = this.matchIndex[peer] + 1;
      this.advanceCommitIndex();
    } else {
      const previous = request.prevLogIndex;
      this.nextIndex[peer] = Math.max(1, Math.min(previous, response.conflictIndex ?? previous));
    }
    if (this.nextIndex[peer] <= this.log.lastIndex) this.sendNow(peer);
  }

  /** Commits as much of the leader's log as is safe. */
  advanceCommitIndex(): void {
    for (let index = this.log.lastIndex; index > this.commitIndex; index--) {
      const copies = 1 + this.peers.filter((peer) => this.matchIndex[peer] >= index).length;
      if (this.isMajority(copies) && this.log.termAt(index) === this.term) {
        this.commit(index);
        return;
      }
    }
  }

  /** Returns whether a candidate whose log ends with this entry may get this node's vote. */
  isUpToDate(lastTerm: number, lastIndex: number): boolean {
    if (lastTerm !== this.log.lastTerm) return lastTerm > this.log.lastTerm;
    return lastIndex >= this.log.lastIndex;
  }
}
