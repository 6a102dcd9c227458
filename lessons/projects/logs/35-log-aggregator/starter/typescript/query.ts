// A search and its result.

import type { Line } from "./segment.ts";

export const LIMIT_MAX = 500;
export const SEGMENTS_PER_PAGE_MAX = 8; // A page ends after this many reads, even if it is empty.

export interface Query {
  host: string | null; // null matches every host.
  text: string; // A case-sensitive substring; "" matches every line.
  since: number; // Inclusive.
  until: number; // Exclusive.
  limit: number;
  after: number; // Only lines with a higher number match.
}

export interface Page {
  lines: Line[];
  next: number | null; // The next page's `after`, or null if the search is complete.
}
