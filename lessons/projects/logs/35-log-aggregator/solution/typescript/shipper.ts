// The agent's main loop.

import { setTimeout as sleep } from "node:timers/promises";
import type { Position } from "./batch.ts";
import type { Client } from "./client.ts";
import { nextBatch } from "./tailer.ts";

const POLL_MS = 100;
const BACKOFF_MIN_MS = 100;
const BACKOFF_MAX_MS = 1000;

/** Sends the log to the collector, one batch at a time, forever. */
export async function ship(log: string, client: Client): Promise<never> {
  // After a restart this is wrong, but the response to the first batch corrects it.
  let position: Position | null = null;
  let backoff = BACKOFF_MIN_MS;
  while (true) {
    try {
      const batch = nextBatch(log, position);
      if (batch) position = await client.send(batch);
      else await sleep(POLL_MS);
      backoff = BACKOFF_MIN_MS;
    } catch (error) {
      // The lines are still in the file, so nothing needs to be kept for the retry.
      console.log(String(error));
      await sleep(Math.random() * backoff);
      backoff = Math.min(2 * backoff, BACKOFF_MAX_MS);
    }
  }
}
