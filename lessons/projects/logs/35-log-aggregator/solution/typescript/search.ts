// Finds lines by host, time and text.

import { type Page, type Query, SEGMENTS_PER_PAGE_MAX } from "./query.ts";
import type { Line, Segment } from "./segment.ts";
import type { Store } from "./store.ts";

/** Returns the next page of matching lines, in the order of their numbers. */
export async function search(store: Store, query: Query): Promise<Page> {
  const lines: Line[] = [];
  const candidates = store.segments().filter((segment) => mayMatch(segment, query));
  for (const [reads, segment] of candidates.entries()) {
    if (reads === SEGMENTS_PER_PAGE_MAX) return { lines, next: segment.first - 1 };
    for (const line of await store.read(segment)) {
      if (!matches(line, query)) continue;
      lines.push(line);
      if (lines.length === query.limit) return { lines, next: line.number };
    }
  }
  return { lines, next: null };
}

/** Returns false if the summary proves that none of the segment's lines match. */
export function mayMatch(segment: Segment, query: Query): boolean {
  return (
    segment.last > query.after &&
    (query.host === null || segment.hosts.has(query.host)) &&
    segment.maxTime >= query.since &&
    segment.minTime < query.until
  );
}

export function matches(line: Line, query: Query): boolean {
  return (
    line.number > query.after &&
    (query.host === null || line.host === query.host) &&
    line.time >= query.since &&
    line.time < query.until &&
    line.text.includes(query.text)
  );
}
