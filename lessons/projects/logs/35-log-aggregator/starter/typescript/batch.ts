// The messages that agents send to the collector.

export const BATCH_BYTES_MAX = 256 * 1024; // Of the log file. A longer line is split into several.

/** A place in a host's log. Everything before it has been read. */
export interface Position {
  file: string; // A LogFile's `id`.
  offset: number; // In bytes.
}

/** The lines between two positions, without their newlines. */
export interface Batch {
  start: Position | null; // null is the beginning of the log.
  end: Position;
  lines: string[];
}
