// Stores lines in segments.
//
// New lines go to the active segment, a journal on the local disk. A full segment is sealed: its
// summary is added to the catalog, and it never changes again. It is then uploaded, and only after
// that deleted from the disk, so a crash at any point leaves at least one copy.

import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type Archive, Unavailable } from "./archive.ts";
import type { Position } from "./batch.ts";
import { decode, Journal } from "./journal.ts";
import { add, emptySegment, type JournalRecord, type Line, type Segment } from "./segment.ts";

const WAITING_SEGMENTS_MAX = 1024; // With this many not yet uploaded, new lines are refused.
const CACHED_SEGMENTS_MAX = 8; // The least recently used one is evicted.
const UPLOAD_POLL_MS = 500;

type CatalogEntry = Omit<Segment, "hosts"> & { hosts: [string, Position | null][] };

export class Store {
  readonly sealed: Segment[];
  readonly waiting: Segment[];
  active!: Segment;
  private activeLines!: Line[];
  private journal!: Journal<JournalRecord>;
  private readonly catalog: Journal<CatalogEntry>;
  private readonly cache = new Map<Segment, Promise<Line[]>>();
  private readonly directory: string;
  private readonly archive: Archive;
  private readonly segmentBytes: number;

  constructor(directory: string, archive: Archive, segmentBytes: number) {
    fs.mkdirSync(directory, { recursive: true });
    this.directory = directory;
    this.archive = archive;
    this.segmentBytes = segmentBytes;
    this.catalog = new Journal(join(directory, "catalog.jsonl"));
    this.sealed = this.catalog.recover().map((it) => ({ ...it, hosts: new Map(it.hosts) }));
    this.waiting = this.sealed.filter((segment) => fs.existsSync(this.path(segment)));
    this.openActive();
  }

  /** Writes the lines and the position as one record, so a crash keeps both or neither. */
  append(host: string, lines: [number, string][], position: Position | null): void {
    if (this.journal.size > this.segmentBytes) this.seal();
    const record = { host, position, lines };
    this.journal.append(record);
    for (const line of add(this.active, record)) this.activeLines.push(line);
  }

  /** Makes every appended record durable. It blocks, so no other request runs meanwhile. */
  sync(): void {
    this.journal.sync();
  }

  /** Yields pairs of host and position, oldest first. */
  *savedPositions(): Iterable<[string, Position]> {
    for (const segment of this.segments()) {
      for (const [host, position] of segment.hosts) if (position) yield [host, position];
    }
  }

  /** Returns all segments, oldest first. The last one is the active segment. */
  segments(): Segment[] {
    return [...this.sealed, this.active];
  }

  /** Returns a segment's lines in order, from memory, the disk or the archive. */
  async read(segment: Segment): Promise<readonly Line[]> {
    if (segment === this.active) return this.activeLines;
    // Caching the promise lets concurrent searches share one download.
    const lines = this.cache.get(segment) ?? this.load(segment);
    lines.catch(() => this.cache.delete(segment));
    this.cache.delete(segment);
    this.cache.set(segment, lines);
    if (this.cache.size > CACHED_SEGMENTS_MAX) this.cache.delete([...this.cache.keys()][0]);
    return lines;
  }

  async uploadForever(): Promise<never> {
    while (true) {
      try {
        while (this.waiting.length > 0) {
          const [segment] = this.waiting;
          await this.archive.put(segment.key, fs.readFileSync(this.path(segment)));
          fs.unlinkSync(this.path(segment));
          this.waiting.shift();
        }
      } catch (error) {
        console.log((error as Error).message);
      }
      await sleep(UPLOAD_POLL_MS);
    }
  }

  private seal(): void {
    if (this.waiting.length >= WAITING_SEGMENTS_MAX) {
      throw new Unavailable(`${this.waiting.length} segments are waiting for the archive`);
    }
    this.journal.sync();
    this.journal.close();
    // The random part keeps a collector with a new disk from overwriting older segments.
    this.active.key = `${name(this.active)}-${randomBytes(4).toString("hex")}.jsonl.gz`;
    this.catalog.append({ ...this.active, hosts: [...this.active.hosts] });
    this.catalog.sync();
    this.sealed.push(this.active);
    this.waiting.push(this.active);
    this.openActive();
  }

  private openActive(): void {
    this.active = emptySegment((this.sealed.at(-1)?.last ?? 0) + 1);
    this.journal = new Journal(this.path(this.active));
    this.activeLines = this.journal.recover().flatMap((record) => add(this.active, record));
  }

  private async load(segment: Segment): Promise<Line[]> {
    const data = await fs.promises.readFile(this.path(segment)).catch((error) => {
      if (error.code !== "ENOENT") throw error;
      return this.archive.get(segment.key);
    });
    const replay = emptySegment(segment.first);
    return decode<JournalRecord>(data).flatMap((record) => add(replay, record));
  }

  private path(segment: Segment): string {
    return join(this.directory, `${name(segment)}.jsonl`);
  }
}

function name(segment: Segment): string {
  return String(segment.first).padStart(12, "0");
}
