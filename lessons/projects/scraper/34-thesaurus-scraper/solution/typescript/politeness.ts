// Spaces out the requests to each host, across all workers.

import { randomUUID } from "node:crypto";
import { FETCH_TIMEOUT_MS, fetchUrl, type Response } from "./fetcher.ts";
import { sleepMs } from "./retry.ts";
import { STORE_TIMEOUT_MS, type Store } from "./store.ts";
import { hostOf } from "./urls.ts";

const POLL_MS = 100;

export class Politeness {
  readonly store: Store;

  constructor(store: Store) {
    this.store = store;
  }

  /** Fetches the URL, at least `delayMs` after any worker's last request to its host. */
  async fetch(url: string, delayMs: number): Promise<Response> {
    const lock = `lock:${hostOf(url)}`;
    const token = randomUUID();
    // The lock must outlast the slowest turn, even if its holder dies right after the request.
    const ttlMs = STORE_TIMEOUT_MS + FETCH_TIMEOUT_MS + delayMs;
    while (!(await this.store.call("SET", lock, token, "NX", "PX", ttlMs))) {
      await sleepMs(POLL_MS * (0.5 + Math.random()));
    }
    try {
      return await fetchUrl(url);
    } finally {
      // A failed request has loaded the host too.
      await sleepMs(delayMs);
      // If the lock has expired, it may belong to another worker by now.
      await this.store.call("DELIFEQ", lock, token);
    }
  }
}
