// Answers a query from the whole dictionary.

import type { Peers } from "./peers.ts";
import { SHARD_COUNT, shardOf } from "./placement.ts";
import type { Match, Query } from "./query.ts";
import { searchShard } from "./replicas.ts";

/** Returns the best `query.limit` matches of all shards, or throws Unavailable. */
export async function search(peers: Peers, query: Query): Promise<Match[]> {
  const searches = shardsFor(query).map((shard) => searchShard(peers, shard, query));
  // One unavailable shard fails the search, because it may hold the best match.
  const answers = await Promise.all(searches);
  return answers.flat().sort(byRank).slice(0, query.limit);
}

function shardsFor(query: Query): number[] {
  // Similar words have unrelated hashes, so only an exact match has a known shard.
  if (query.mode === "exact") return [shardOf(query.text)];
  return [...Array(SHARD_COUNT).keys()];
}

function byRank(a: Match, b: Match): number {
  // localeCompare would order punctuation differently from the shards.
  return a.distance - b.distance || (a.word < b.word ? -1 : 1);
}
