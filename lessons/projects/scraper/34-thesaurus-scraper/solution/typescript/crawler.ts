// Processes one task: fetches its URL, and records the entry and the links.

import { Frontier } from "./frontier.ts";
import { Graph } from "./graph.ts";
import { parsePage } from "./page.ts";
import { Politeness } from "./politeness.ts";
import { ruleFor } from "./robots.ts";
import type { Store } from "./store.ts";
import type { Task, WorkQueue } from "./work_queue.ts";

export class Crawler {
  readonly queue: WorkQueue;
  readonly frontier: Frontier;
  readonly politeness: Politeness;
  readonly graph: Graph;

  constructor(queue: WorkQueue, store: Store) {
    this.queue = queue;
    this.frontier = new Frontier(queue, store);
    this.politeness = new Politeness(store);
    this.graph = new Graph(store);
  }

  /** Visits the task's URL, and reports the outcome to the queue. */
  async process(task: Task): Promise<void> {
    try {
      await this.queue.heartbeats(task, () => this.visit(task.url));
    } catch (error) {
      console.log(`${task.url}: ${error}`);
      return this.queue.fail(task, String(error));
    }
    // This comes last: until now, a crash must lead to another delivery.
    await this.queue.complete(task);
  }

  /** Fetches one URL and stores the results. Any part of this may run twice. */
  async visit(url: string): Promise<void> {
    const rule = await ruleFor(url);
    if (!rule.allowed) return;
    const response = await this.politeness.fetch(url, rule.delayMs);
    if (response.location) {
      // As a task, the target gets its own robots.txt check and turn, and loops end.
      await this.frontier.add([response.location]);
    } else if (response.status === 200 && response.isHtml) {
      const page = parsePage(response.text, url);
      if (page.word) await this.graph.save(page.word, page.synonyms);
      await this.frontier.add(page.links);
    }
  }
}
