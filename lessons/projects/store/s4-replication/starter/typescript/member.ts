// A server's term, vote, role and timers. The election rules are in election.ts.

import { setTimeout as sleep } from "node:timers/promises";
import { log, NODE_ID } from "./config.ts";
import { DurableMap } from "./disk.ts";
import { type Ack, lag } from "./messages.ts";
import * as peers from "./peers.ts";
import type { Entry, Replica, Version } from "./replica.ts";

const HEARTBEAT_INTERVAL_MS = 200;
// Each timeout is random, between this and twice this, so that candidates rarely collide.
const ELECTION_TIMEOUT_MS = 750;
const TICK_MS = 20;

export type Vote = { granted: boolean; entries: Entry[] };
type TermMessage = { term: number; sender: string };
export type EntryMessage = { entry: Entry; sender: string };

export abstract class Member {
  term: number;
  votedFor: string | null;
  role: "follower" | "candidate" | "leader" = "follower";
  leaderId: string | null = null;
  private readonly replica: Replica;
  // A server that forgot its vote in a restart could vote twice in one term.
  private readonly disk = new DurableMap<[number, string | null]>("election");
  private sequence = 0;
  private deadline = 0;

  constructor(replica: Replica) {
    this.replica = replica;
    [this.term, this.votedFor] = this.disk.items.get("state") ?? [0, null];
  }

  abstract grantVote(term: number, candidate: string): boolean;

  abstract campaign(): Promise<void>;

  abstract heartbeat(term: number): Promise<void>;

  start(): void {
    peers.handlers.set("vote", this.onVote.bind(this));
    peers.handlers.set("heartbeat", this.onHeartbeat.bind(this));
    peers.handlers.set("replicate", this.onReplicate.bind(this));
    this.resetTimer();
    setInterval(() => this.checkTimer(), TICK_MS);
  }

  /** Durably records this term's vote, and gives the candidate time to win. */
  saveVote(candidate: string): void {
    this.save(this.term, candidate);
    this.resetTimer();
  }

  /** Starts the next term, in which this server has not voted yet, and returns it. */
  becomeCandidate(): number {
    this.observe(this.term + 1);
    this.role = "candidate";
    return this.term;
  }

  /** Merges the voters' entries and leads, unless the election is already over. */
  becomeLeader(term: number, votes: Vote[]): void {
    if (this.term !== term || this.role !== "candidate") return;
    for (const vote of votes) this.replica.merge(vote.entries);
    this.role = "leader";
    this.leaderId = NODE_ID;
    log(`leading term ${term}`);
    void this.runHeartbeats(term);
  }

  /** Becomes a follower if this server is still the leader of `term`. */
  stepDown(term: number): void {
    if (!this.leads(term)) return;
    this.follow(null);
    this.resetTimer();
    log(`no longer leading term ${term}`);
  }

  /** Returns a new version. It is unique because each term has at most one leader. */
  nextVersion(): Version {
    if (this.role !== "leader") throw new Error("only the leader may assign versions");
    this.sequence += 1;
    return [this.term, this.sequence];
  }

  private async onVote({ term, sender }: TermMessage): Promise<Vote> {
    this.observe(term);
    const granted = this.grantVote(term, sender);
    return { granted, entries: granted ? this.replica.entries() : [] };
  }

  private async onHeartbeat({ term, sender }: TermMessage): Promise<Ack> {
    return { ok: this.acceptLeader(term, sender) };
  }

  private async onReplicate({ entry, sender }: EntryMessage): Promise<Ack> {
    await lag(sender);
    const ok = this.acceptLeader(entry.version[0], sender);
    if (ok) this.replica.merge([entry]);
    return { ok };
  }

  private acceptLeader(term: number, leader: string): boolean {
    this.observe(term);
    // Fencing: once a majority is in a later term, the old leader cannot complete a write.
    if (term < this.term) return false;
    if (leader !== NODE_ID && leader !== this.leaderId) {
      this.follow(leader);
      log(`following ${leader} in term ${term}`);
    }
    this.resetTimer();
    return true;
  }

  private observe(term: number): void {
    if (!Number.isSafeInteger(term)) throw new TypeError("the term must be an integer");
    if (term <= this.term) return;
    this.stepDown(this.term);
    this.save(term, null);
    this.follow(null);
  }

  private follow(leader: string | null): void {
    this.role = "follower";
    this.leaderId = leader;
  }

  private save(term: number, votedFor: string | null): void {
    this.disk.set("state", [term, votedFor]);
    this.term = term;
    this.votedFor = votedFor;
  }

  private leads(term: number): boolean {
    return this.role === "leader" && this.term === term;
  }

  private resetTimer(): void {
    this.deadline = performance.now() + ELECTION_TIMEOUT_MS * (1 + Math.random());
  }

  private checkTimer(): void {
    if (this.role !== "leader" && performance.now() >= this.deadline) {
      this.resetTimer();
      void this.campaign();
    }
  }

  private async runHeartbeats(term: number): Promise<void> {
    while (this.leads(term)) {
      // A slow follower must not delay the next heartbeat to the other one.
      void this.heartbeat(term);
      await sleep(HEARTBEAT_INTERVAL_MS);
    }
  }
}
