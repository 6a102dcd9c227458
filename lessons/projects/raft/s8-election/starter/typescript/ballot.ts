// The current term and this node's vote in it, kept on disk.

import fs from "node:fs";
import { join } from "node:path";

// The record is overwritten in place. It fills one sector, which disks write atomically.
const RECORD_BYTES = 512;

export class Ballot {
  term = 0;
  votedFor: string | null = null;
  #file: number;

  constructor(directory: string) {
    fs.mkdirSync(directory, { recursive: true });
    const flags = fs.constants.O_RDWR | fs.constants.O_CREAT;
    this.#file = fs.openSync(join(directory, "ballot.json"), flags);
    syncDirectory(directory);
    const record = fs.readFileSync(this.#file, "utf8");
    if (record) [this.term, this.votedFor] = JSON.parse(record);
  }

  /** Blocks until both are on disk, so that no handler can act on an unsaved vote. */
  save(term: number, votedFor: string | null): void {
    fs.writeSync(this.#file, JSON.stringify([term, votedFor]).padEnd(RECORD_BYTES), 0);
    fs.fsyncSync(this.#file);
    this.term = term;
    this.votedFor = votedFor;
  }
}

/** Makes the creation of a file durable. */
export function syncDirectory(directory: string): void {
  const descriptor = fs.openSync(directory, "r");
  try {
    fs.fsyncSync(descriptor);
  } finally {
    fs.closeSync(descriptor);
  }
}
