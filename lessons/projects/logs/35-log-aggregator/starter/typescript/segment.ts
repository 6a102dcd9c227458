// Stored lines, and the summary that describes a run of them.

import type { Position } from "./batch.ts";
import { TIME_MAX } from "./timestamps.ts";

export interface JournalRecord {
  host: string;
  position: Position | null;
  lines: [time: number, text: string][];
}

export interface Line {
  number: number; // Counts the lines of all hosts from 1, in the order of their arrival.
  host: string;
  time: number; // In milliseconds since 1970.
  text: string;
}

/** Describes the lines numbered `first` to `last`. */
export interface Segment {
  first: number;
  last: number;
  minTime: number;
  maxTime: number;
  // Each host with lines in this segment, and its latest position (null for syslog).
  hosts: Map<string, Position | null>;
  key: string; // Its name in the archive, once it is sealed.
}

export function emptySegment(first: number): Segment {
  return { first, last: first - 1, minTime: TIME_MAX, maxTime: 0, hosts: new Map(), key: "" };
}

/** Extends the summary by a record, and returns the record's lines. */
export function add(segment: Segment, { host, position, lines }: JournalRecord): Line[] {
  segment.hosts.set(host, position ?? segment.hosts.get(host) ?? null);
  return lines.map(([time, text]) => {
    segment.last += 1;
    segment.minTime = Math.min(segment.minTime, time);
    segment.maxTime = Math.max(segment.maxTime, time);
    return { number: segment.last, host, time, text };
  });
}
