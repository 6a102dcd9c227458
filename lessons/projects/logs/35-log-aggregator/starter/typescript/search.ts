// Finds lines by host, time and text.

import type { Page, Query } from "./query.ts";
import type { Line, Segment } from "./segment.ts";
import type { Store } from "./store.ts";

/** Returns the next page of matching lines, in the order of their numbers. */
export async function search(_store: Store, _query: Query): Promise<Page> {
  // Exercise (step 4): scan the segments that may match.
  // Import SEGMENTS_PER_PAGE_MAX from ./query.ts.
  return { lines: [], next: null };
}

/** Returns false if the summary proves that none of the segment's lines match. */
export function mayMatch(_segment: Segment, _query: Query): boolean {
  // Exercise (step 3)
  return true;
}

export function matches(_line: Line, _query: Query): boolean {
  // Exercise (step 3)
  return true;
}
