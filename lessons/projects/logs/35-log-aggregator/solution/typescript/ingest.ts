// Stores each line from an agent exactly once.

import type { Batch, Position } from "./batch.ts";
import type { Store } from "./store.ts";
import { splitTime } from "./timestamps.ts";

export class Ingest {
  readonly store: Store;
  readonly positions: Map<string, Position>;

  constructor(store: Store) {
    this.store = store;
    this.positions = new Map(store.savedPositions());
  }

  /** Stores the batch if it continues the host's log. Returns the position to continue at. */
  accept(host: string, batch: Batch): Position | null {
    const current = this.positions.get(host) ?? null;
    const continues =
      batch.start?.file === current?.file && batch.start?.offset === current?.offset;
    // Any other batch would repeat lines or leave a gap.
    if (!continues) return current;
    this.store.append(host, batch.lines.map(splitTime), batch.end);
    this.store.sync();
    this.positions.set(host, batch.end);
    return batch.end;
  }
}
