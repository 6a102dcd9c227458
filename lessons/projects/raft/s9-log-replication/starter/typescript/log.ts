// The Raft log, kept in memory and in a file with one JSON entry per line.

import fs from "node:fs";
import { join } from "node:path";
import { syncDirectory } from "./ballot.ts";
import type { Entry } from "./messages.ts";

// Entries per request. A follower that is further behind catches up over several requests.
const BATCH_MAX = 16;

/** Indexes start at 1. Every change is on disk when its method returns. */
export class Log {
  #file: number;
  #entries: Entry[] = [];
  /** The file offset at which each entry ends. */
  #ends = [0];

  constructor(directory: string) {
    this.#file = fs.openSync(join(directory, "log.jsonl"), "a+");
    syncDirectory(directory);
    // A crash can leave a partial last line, which was never acknowledged.
    for (const line of fs.readFileSync(this.#file, "utf8").split("\n").slice(0, -1)) {
      this.#remember(JSON.parse(line), line);
    }
    fs.ftruncateSync(this.#file, this.#ends[this.lastIndex]);
    this.#sync();
  }

  get lastIndex(): number {
    return this.#entries.length;
  }

  get lastTerm(): number {
    return this.#entries.at(-1)?.term ?? 0;
  }

  entry(index: number): Entry {
    const entry = this.#entries[index - 1];
    if (!entry) throw new RangeError(`no entry ${index} in a log of ${this.lastIndex}`);
    return entry;
  }

  /** Returns an entry's term: 0 for index 0, and null past the end of the log. */
  termAt(index: number): number | null {
    if (index > this.lastIndex) return null;
    return index === 0 ? 0 : this.entry(index).term;
  }

  /** Returns up to BATCH_MAX entries, starting at `index`. */
  batch(index: number): Entry[] {
    return this.#entries.slice(index - 1, index - 1 + BATCH_MAX);
  }

  append(entry: Entry): void {
    if (entry.index !== this.lastIndex + 1) {
      throw new RangeError(`entry ${entry.index} cannot follow entry ${this.lastIndex}`);
    }
    const line = JSON.stringify(entry);
    fs.appendFileSync(this.#file, `${line}\n`);
    this.#sync();
    this.#remember(entry, line);
  }

  /** Removes the entry at `index` and all later ones, if there are any. */
  truncate(index: number): void {
    if (index > this.lastIndex) return;
    console.log(`discarding entries ${this.entry(index).index} to ${this.lastIndex}`);
    this.#entries.length = index - 1;
    this.#ends.length = index;
    fs.ftruncateSync(this.#file, this.#ends[this.lastIndex]);
    this.#sync();
  }

  #remember(entry: Entry, line: string): void {
    this.#ends.push(this.#ends[this.lastIndex] + Buffer.byteLength(line) + 1);
    this.#entries.push(entry);
  }

  #sync(): void {
    fs.fsyncSync(this.#file);
  }
}
