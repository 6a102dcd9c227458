// The synonym graph: one hash in the store, which maps each word to a JSON list.

import type { Store } from "./store.ts";

const GRAPH = "graph";
const SCAN_COUNT = 1_000;

type ScanReply = [cursor: string, wordsAndValues: string[]];

export class Graph {
  private store: Store;

  constructor(store: Store) {
    this.store = store;
  }

  /** Replaces the word's entry, so saving a page twice is harmless. */
  async save(word: string, synonyms: string[]): Promise<void> {
    await this.store.call("HSET", GRAPH, word, JSON.stringify(synonyms));
  }

  async synonyms(word: string): Promise<string[] | null> {
    return JSON.parse((await this.store.call<string | null>("HGET", GRAPH, word)) ?? "null");
  }

  size(): Promise<number> {
    return this.store.call("HLEN", GRAPH);
  }

  async entries(): Promise<Map<string, string[]>> {
    // The store limits the size of a reply, so the hash is read in parts.
    const entries = new Map<string, string[]>();
    let cursor = "0";
    do {
      const reply = await this.store.call<ScanReply>("HSCAN", GRAPH, cursor, "COUNT", SCAN_COUNT);
      const [next, part] = reply;
      for (let i = 0; i < part.length; i += 2) entries.set(part[i], JSON.parse(part[i + 1]));
      cursor = next;
    } while (cursor !== "0");
    return entries;
  }
}
