// Assigns words to shards, and shards to servers. Every server must compute the same answers.

import { createHash } from "node:crypto";

export const SHARD_COUNT = 4;
const REPLICA_COUNT = 2;

/** Returns the word's shard, from 0 to SHARD_COUNT - 1. */
export function shardOf(word: string): number {
  return createHash("sha256").update(word).digest().readUInt32BE(0) % SHARD_COUNT;
}

/** Returns the names of the servers that hold the shard. */
export function replicasOf(shard: number, servers: string[]): string[] {
  // Each server shares its shards with two neighbors, which split its load if it fails.
  const length = Math.min(REPLICA_COUNT, servers.length);
  return Array.from({ length }, (_, offset) => servers[(shard + offset) % servers.length]);
}
