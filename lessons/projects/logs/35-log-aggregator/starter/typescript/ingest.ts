// Stores each line from an agent exactly once.

import type { Batch, Position } from "./batch.ts";
import type { Store } from "./store.ts";
import { splitTime } from "./timestamps.ts";

export class Ingest {
  readonly store: Store;
  readonly positions: Map<string, Position>;

  constructor(store: Store) {
    this.store = store;
    // Exercise (step 6): recover each host's position.
    this.positions = new Map();
  }

  /** Stores the batch if it continues the host's log. Returns the position to continue at. */
  accept(host: string, batch: Batch): Position | null {
    // Exercise (steps 5 and 6): this stores every batch, and does not make it durable.
    this.store.append(host, batch.lines.map(splitTime), batch.end);
    return batch.end;
  }
}
