// Searches one shard, using any of its replicas.

import { setTimeout as sleep } from "node:timers/promises";
import { type Peers, Unavailable } from "./peers.ts";
import { replicasOf } from "./placement.ts";
import type { Match, Query } from "./query.ts";

const TIMEOUT_MS = 1000;
// Well above a healthy replica's latency, so that few requests are sent twice.
const HEDGE_MS = 50;

/** Returns the shard's best matches, or throws Unavailable if no replica responds. */
export async function searchShard(peers: Peers, shard: number, query: Query): Promise<Match[]> {
  const calls: Promise<Match[]>[] = [];
  for (const server of byPreference(peers, shard)) {
    calls.push(peers.search(server, shard, query, TIMEOUT_MS));
    // A slow call keeps running, because the next replica may be slower still.
    const firstSuccess = Promise.any(calls).catch(() => null);
    const matches = await Promise.race([firstSuccess, sleep(HEDGE_MS, null)]);
    if (matches) return matches;
  }
  return await Promise.any(calls).catch(({ errors }: AggregateError) => {
    throw new Unavailable(errors.map((error) => error.message).join("; "));
  });
}

function byPreference(peers: Peers, shard: number): string[] {
  // The local copy needs no network. A random order spreads the load over the others.
  return replicasOf(shard, peers.servers)
    .map((server) => ({ server, rank: server === peers.me ? -1 : Math.random() }))
    .sort((a, b) => a.rank - b.rank)
    .map(({ server }) => server);
}
