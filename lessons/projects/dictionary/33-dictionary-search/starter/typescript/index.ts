// Holds this server's shards in memory, and searches one shard at a time.

import { distance } from "fastest-levenshtein";
import type { Match, Query } from "./query.ts";

const DISTANCE_MAX = 2;

type Shard = { definitions: Map<string, string[]>; sortedWords: string[] };
type Found = { word: string; distance: number };

/** The server was given more words than it can hold. */
export class IndexFull extends Error {}

export class Index {
  maxWords: number;
  wordCount = 0;
  searchCount = 0;
  shards = new Map<number, Shard>();

  constructor(shards: number[], maxWords: number) {
    this.maxWords = maxWords;
    for (const shard of shards) this.shards.set(shard, { definitions: new Map(), sortedWords: [] });
  }

  add(shard: number, word: string, definition: string): void {
    const { definitions } = this.get(shard);
    const known = definitions.get(word);
    if (!known) {
      if (this.wordCount >= this.maxWords) {
        throw new IndexFull(`the index is full: MAX_WORDS allows ${this.maxWords} words`);
      }
      this.wordCount += 1;
    }
    definitions.set(word, known ? known.concat(definition) : [definition]);
  }

  /** Prepares the index for searches. Call it after the last `add`. */
  sort(): void {
    for (const shard of this.shards.values()) {
      shard.sortedWords = [...shard.definitions.keys()].sort();
    }
  }

  holds(shard: number): boolean {
    return this.shards.has(shard);
  }

  /** Returns the shard's best `query.limit` matches, by distance and then by word. */
  search(shard: number, query: Query): Match[] {
    this.searchCount += 1;
    const { definitions, sortedWords } = this.get(shard);
    let found: Found[];
    if (query.mode === "exact") {
      found = definitions.has(query.text) ? [{ word: query.text, distance: 0 }] : [];
    } else if (query.mode === "prefix") {
      found = startingWith(sortedWords, query);
    } else {
      found = similarTo(sortedWords, query);
    }
    return found.map((match) => ({ ...match, definitions: definitions.get(match.word) ?? [] }));
  }

  private get(shard: number): Shard {
    const held = this.shards.get(shard);
    if (!held) throw new Error(`this server does not hold shard ${shard}`);
    return held;
  }
}

function startingWith(words: string[], query: Query): Found[] {
  let [start, end] = [0, words.length];
  while (start < end) {
    const middle = (start + end) >>> 1;
    if (words[middle] < query.text) start = middle + 1;
    else end = middle;
  }
  return words
    .slice(start, start + query.limit)
    .filter((word) => word.startsWith(query.text))
    .map((word) => ({ word, distance: 0 }));
}

function similarTo(words: string[], query: Query): Found[] {
  // The order of the words is no help here, because the typo may be in the first letter.
  const found: Found[] = [];
  for (const word of words) {
    if (Math.abs(word.length - query.text.length) > DISTANCE_MAX) continue;
    const edits = distance(query.text, word);
    if (edits <= DISTANCE_MAX) found.push({ word, distance: edits });
  }
  // The sort is stable, so words at the same distance stay in order.
  return found.sort((a, b) => a.distance - b.distance).slice(0, query.limit);
}
