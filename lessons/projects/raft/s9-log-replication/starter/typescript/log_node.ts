// Adds a log to your election. The rules for replicating it are in replication.ts.

import { DATA_DIR } from "./config.ts";
import { Election } from "./election.ts";
import { Log } from "./log.ts";
import type {
  AppendRequest,
  AppendResponse,
  Entry,
  VoteRequest,
  VoteResponse,
} from "./messages.ts";

export abstract class LogNode extends Election {
  readonly log = new Log(DATA_DIR);
  // For each peer of a leader: the next entry to send, and the last one known to match.
  nextIndex: Record<string, number> = {};
  matchIndex: Record<string, number> = {};
  onCommit = () => {};
  #commitIndex = 0;

  abstract beginTerm(): void;
  abstract advanceCommitIndex(): void;
  abstract isUpToDate(lastTerm: number, lastIndex: number): boolean;

  /** The last entry known to be committed. After a restart, it is 0 again. */
  get commitIndex(): number {
    return this.#commitIndex;
  }

  /** Raises the commit index to `index`. Lower values are ignored. */
  commit(index: number): void {
    if (index <= this.#commitIndex) return;
    if (!(index <= this.log.lastIndex)) {
      throw new RangeError(`cannot commit entry ${index} in a log of ${this.log.lastIndex}`);
    }
    this.#commitIndex = index;
    // This is deferred, so that `propose` always returns before its entry is reported.
    setImmediate(() => this.onCommit());
  }

  /** Appends a command to the leader's log and starts to replicate it. Null is a no-op. */
  propose(command: unknown): Entry {
    if (this.state !== "leader") throw new Error("only the leader may create entries");
    const entry = { index: this.log.lastIndex + 1, term: this.term, command: command ?? null };
    this.log.append(entry);
    for (const peer of this.peers) this.sendNow(peer);
    this.advanceCommitIndex(); // A cluster of one gets no responses.
    return entry;
  }

  becomeLeader(): void {
    super.becomeLeader();
    this.beginTerm();
  }

  voteRequest(): VoteRequest {
    const { lastIndex, lastTerm } = this.log;
    return { ...super.voteRequest(), lastLogIndex: lastIndex, lastLogTerm: lastTerm };
  }

  handleVoteRequest(request: VoteRequest): VoteResponse {
    if (!this.isUpToDate(request.lastLogTerm, request.lastLogIndex)) {
      return { term: this.term, voteGranted: false };
    }
    return super.handleVoteRequest(request);
  }

  /** Exits after a wrong acknowledgement, which could corrupt the data unnoticed. */
  receiveAppendRequest(request: AppendRequest): AppendResponse {
    const response = super.receiveAppendRequest(request);
    const previous = { index: request.prevLogIndex, term: request.prevLogTerm };
    for (const { index, term } of [previous, ...request.entries]) {
      if (response.success && this.log.termAt(index) !== term) {
        console.error(`reported success, but entry ${index} differs from the leader's`);
        process.exit(1);
      }
    }
    return response;
  }
}
