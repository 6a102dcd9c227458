// The retry policy for requests to the queue.

import { Unavailable } from "./client.ts";

const ATTEMPTS = 10;
const BASE_MS = 100;
const CAP_MS = 5_000;

export function sleepMs(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** Returns the result of `operation`. Tests replace `sleep`, which takes milliseconds. */
export async function retry<T>(operation: () => Promise<T>, sleep = sleepMs): Promise<T> {
  for (let attempt = 0; attempt < ATTEMPTS - 1; attempt++) {
    try {
      return await operation();
    } catch (error) {
      if (!(error instanceof Unavailable)) throw error;
      await sleep(Math.random() * Math.min(CAP_MS, BASE_MS * 2 ** attempt));
    }
  }
  // If the last attempt fails too, the caller gets its error.
  return await operation();
}
