// An append-only file with one JSON record per line.

import fs from "node:fs";
import { dirname } from "node:path";

export function decode<T>(data: Buffer): T[] {
  const lines = data.toString().split("\n");
  return lines.slice(0, -1).map((line) => JSON.parse(line));
}

export class Journal<T> {
  size = 0;
  private readonly path: string;
  private readonly file: number;

  constructor(path: string) {
    this.path = path;
    this.file = fs.openSync(path, "a");
    // A new file survives a power failure only if its directory is synced too.
    const directory = fs.openSync(dirname(path), "r");
    fs.fsyncSync(directory);
    fs.closeSync(directory);
  }

  /** Returns the complete records, and removes a torn one from the end of the file. */
  recover(): T[] {
    const data = fs.readFileSync(this.path);
    this.size = data.lastIndexOf("\n") + 1;
    fs.ftruncateSync(this.file, this.size);
    // The previous process may have been killed between a write and its sync.
    this.sync();
    return decode(data);
  }

  append(record: T): void {
    const data = Buffer.from(`${JSON.stringify(record)}\n`);
    try {
      fs.appendFileSync(this.file, data);
      this.size += data.length;
    } catch (error) {
      this.abort(error);
    }
  }

  sync(): void {
    try {
      fs.fsyncSync(this.file);
    } catch (error) {
      this.abort(error);
    }
  }

  close(): void {
    fs.closeSync(this.file);
  }

  // The file's contents are now unknown. Only a restart, with its recovery, is safe.
  private abort(error: unknown): never {
    console.error(`cannot write ${this.path}: ${error}`);
    process.exit(1);
  }
}
