"""Assigns words to shards, and shards to servers. Every server must compute the same answers."""

import hashlib

SHARD_COUNT = 4
REPLICA_COUNT = 2


def shard_of(word: str) -> int:
    """Returns the word's shard, from 0 to SHARD_COUNT - 1."""
    # The built-in hash() would give a different answer in each process.
    digest = hashlib.sha256(word.encode()).digest()
    return int.from_bytes(digest[:4], "big") % SHARD_COUNT


def replicas_of(shard: int, servers: list[str]) -> list[str]:
    """Returns the names of the servers that hold the shard."""
    # Each server shares its shards with two neighbors, which split its load if it fails.
    count = min(REPLICA_COUNT, len(servers))
    return [servers[(shard + offset) % len(servers)] for offset in range(count)]
