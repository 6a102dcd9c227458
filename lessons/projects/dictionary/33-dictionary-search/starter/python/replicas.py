"""Searches one shard, using any of its replicas."""

from peers import Peers
from placement import replicas_of
from query import Match, Query


async def search_shard(peers: Peers, shard: int, query: Query) -> list[Match]:
    """Returns the shard's best matches, or raises Unavailable if no replica responds."""
    # Exercise (steps 5 and 7): a replica may be down, paused or slow.
    server = replicas_of(shard, peers.servers)[0]
    return await peers.search(server, shard, query, timeout_ms=60_000)
