// Assigns words to shards, and shards to servers. Every server must compute the same answers.

export const SHARD_COUNT = 4;

/** Returns the word's shard, from 0 to SHARD_COUNT - 1. */
export function shardOf(_word: string): number {
  // Exercise (step 1): spread the words evenly over the shards.
  return 0;
}

/** Returns the names of the servers that hold the shard. */
export function replicasOf(_shard: number, servers: string[]): string[] {
  // Exercise (steps 1 and 4): no server has room for every shard.
  return [...servers];
}
