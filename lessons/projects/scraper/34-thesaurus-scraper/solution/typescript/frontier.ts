// The frontier: the URLs that have been discovered, but not yet fetched.

import type { Store } from "./store.ts";
import type { WorkQueue } from "./work_queue.ts";

export const SEEN = "seen";
/** Once the crawl has seen this many URLs, it ignores new ones. */
export const MAX_URLS = 100_000;

export class Frontier {
  readonly queue: WorkQueue;
  readonly store: Store;

  constructor(queue: WorkQueue, store: Store) {
    this.queue = queue;
    this.store = store;
  }

  /** Ensures that each of these normalized URLs has, or has had, exactly one task. */
  async add(urls: string[]): Promise<void> {
    if (urls.length === 0) return;
    const seen = await this.store.call<number[]>("SMISMEMBER", SEEN, ...urls);
    const fresh = urls.filter((_, index) => !seen[index]);
    if (fresh.length === 0) return;
    const room = Math.max(0, MAX_URLS - (await this.store.call<number>("SCARD", SEEN)));
    for (const url of fresh.slice(0, room)) {
      // In this order, a crash can only repeat the enqueue, which the key makes harmless.
      await this.queue.enqueue(url, url);
      await this.store.call("SADD", SEEN, url);
    }
  }
}
