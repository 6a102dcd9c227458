// This server's copy of all keys. Entries can arrive in any order: the newest version wins.

import { createHash } from "node:crypto";
import { DurableMap } from "./disk.ts";

export type Version = [term: number, sequence: number];

export type Entry = {
  key: string;
  value: unknown;
  deleted: boolean; // A deleted key keeps its entry, so that an older value cannot return.
  version: Version;
};

export function isNewer(a: Entry, b: Entry): boolean {
  return (a.version[0] - b.version[0] || a.version[1] - b.version[1]) > 0;
}

export class Replica {
  private readonly disk = new DurableMap<Entry>("replica");

  /** Returns a key's entry. An unknown key counts as deleted, with the lowest version. */
  get(key: string): Entry {
    return this.disk.items.get(key) ?? { key, value: null, deleted: true, version: [0, 0] };
  }

  entries(): Entry[] {
    return [...this.disk.items.values()];
  }

  /** Durably stores each entry that is newer than the local one. */
  merge(entries: Entry[]): void {
    const newer = entries.filter((entry) => isNewer(entry, this.get(entry.key)));
    this.disk.setAll(newer.map((entry) => [entry.key, entry]));
  }

  /** Returns a checksum that is the same for replicas with the same entries. */
  digest(): string {
    const versions = this.entries().map((entry) => entry.version.join("."));
    return createHash("sha256").update(versions.sort().join()).digest("hex");
  }
}
