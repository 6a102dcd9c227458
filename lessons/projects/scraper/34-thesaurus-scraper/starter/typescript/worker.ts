// Starts a worker, which processes several tasks at a time.

import { Crawler } from "./crawler.ts";
import { Store } from "./store.ts";
import { WorkQueue } from "./work_queue.ts";

// A task spends most of its time waiting for its host, while others can use other hosts.
const SLOTS = Number(process.env.SLOTS ?? 8);

// A worker waits out any outage. Failing tasks instead would use up their attempts.
const queue = new WorkQueue(Infinity);
const crawler = new Crawler(queue, new Store(Infinity));

async function runSlot(): Promise<void> {
  while (true) await crawler.process(await queue.dequeue());
}

console.log("waiting for tasks");
await Promise.all(Array.from({ length: SLOTS }, runSlot));
