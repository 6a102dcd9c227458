"""Assigns words to shards, and shards to servers. Every server must compute the same answers."""

SHARD_COUNT = 4


def shard_of(word: str) -> int:
    """Returns the word's shard, from 0 to SHARD_COUNT - 1."""
    # Exercise (step 1): spread the words evenly over the shards.
    return 0


def replicas_of(shard: int, servers: list[str]) -> list[str]:
    """Returns the names of the servers that hold the shard."""
    # Exercise (steps 1 and 4): no server has room for every shard.
    return list(servers)
