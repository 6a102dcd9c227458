// Decides which lines of the log come next.

import { BATCH_BYTES_MAX, type Batch, type Position } from "./batch.ts";
import { listFiles } from "./log_files.ts";

/** Returns the complete lines that follow `start` in one file, or null if there are none yet. */
export function nextBatch(log: string, start: Position | null): Batch | null {
  // List before reading: a file that already has a successor cannot grow after the read.
  const files = listFiles(log);
  const index = files.findIndex((file) => file.id === start?.file);
  // If the position's file was deleted, the remaining ones are all newer.
  let offset = start && index >= 0 ? start.offset : 0;
  for (const file of files.slice(Math.max(index, 0))) {
    const data = file.read(offset, BATCH_BYTES_MAX);
    let size = data.lastIndexOf("\n") + 1;
    // Waiting for this line's end would block the log forever.
    if (size === 0 && data.length === BATCH_BYTES_MAX) size = data.length;
    if (size > 0) {
      const lines = data.toString("utf8", 0, size).replace(/\n$/, "").split("\n");
      return { start, end: { file: file.id, offset: offset + size }, lines };
    }
    offset = 0;
  }
  return null;
}
