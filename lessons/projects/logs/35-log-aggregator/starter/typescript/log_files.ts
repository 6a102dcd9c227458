// Lists and reads the files of a log that is rotated by renaming.

import fs from "node:fs";
import { basename, dirname, join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { crc32 } from "node:zlib";

const FINGERPRINT_BYTES_MAX = 256;
// A suffix this long is a counter or a date, so higher is newer. In logrotate's classic
// numbering (app.log.1, app.log.2), higher is older.
const ASCENDING_DIGITS_MIN = 6;

export class LogFile {
  readonly path: string; // Changes when the log is rotated.
  readonly id: string; // Never changes.

  constructor(path: string, id: string) {
    this.path = path;
    this.id = id;
  }

  /** Returns up to `size` bytes. Throws if the file was renamed after its listing. */
  read(offset: number, size: number): Buffer {
    return withFile(this.path, (file) => {
      if (identify(file) !== this.id) throw new Error(`${this.path} was rotated`);
      return readAt(file, offset, Math.min(size, Math.max(0, fs.fstatSync(file).size - offset)));
    });
  }
}

/** Returns the log's files, oldest first. Those without a first line are left out. */
export function listFiles(log: string): LogFile[] {
  // A scan that overlaps a rotation can miss a file, so wait for two that agree.
  let previous = scan(log);
  while (true) {
    const files = scan(log);
    if (isDeepStrictEqual(files, previous)) return files;
    previous = files;
  }
}

function scan(log: string): LogFile[] {
  const base = basename(log);
  const ranked: { rank: number; path: string }[] = [];
  for (const name of fs.readdirSync(dirname(log))) {
    const match = name.startsWith(base) && /^[.-](\d+)$/.exec(name.slice(base.length));
    if (!match) continue;
    const sign = match[1].length >= ASCENDING_DIGITS_MIN ? 1 : -1;
    ranked.push({ rank: sign * Number(match[1]), path: join(dirname(log), name) });
  }
  const files: LogFile[] = [];
  for (const path of [...ranked.sort((a, b) => a.rank - b.rank).map((it) => it.path), log]) {
    try {
      const id = withFile(path, identify);
      if (id) files.push(new LogFile(path, id));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    }
  }
  return files;
}

// The inode number survives a rename, but is reused after a deletion. A checksum of the
// first line tells the two files apart.
function identify(file: number): string | null {
  const head = readAt(file, 0, FINGERPRINT_BYTES_MAX);
  const size = head.indexOf("\n") + 1 || FINGERPRINT_BYTES_MAX;
  if (head.length < size) return null;
  const checksum = crc32(head.subarray(0, size)).toString(16).padStart(8, "0");
  return `${fs.fstatSync(file, { bigint: true }).ino}-${checksum}`;
}

function readAt(file: number, offset: number, size: number): Buffer {
  const buffer = Buffer.allocUnsafe(size);
  return buffer.subarray(0, fs.readSync(file, buffer, 0, size, offset));
}

function withFile<T>(path: string, action: (file: number) => T): T {
  const file = fs.openSync(path, "r");
  try {
    return action(file);
  } finally {
    fs.closeSync(file);
  }
}
