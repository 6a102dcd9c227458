"""Answers a query from the whole dictionary."""

import asyncio

from peers import Peers
from placement import SHARD_COUNT, shard_of
from query import Match, Query
from replicas import search_shard


async def search(peers: Peers, query: Query) -> list[Match]:
    """Returns the best `query.limit` matches of all shards, or raises Unavailable."""
    searches = [search_shard(peers, shard, query) for shard in shards_for(query)]
    # One unavailable shard fails the search, because it may hold the best match.
    answers = await asyncio.gather(*searches)
    matches = [match for answer in answers for match in answer]
    matches.sort(key=lambda match: (match.distance, match.word))
    return matches[: query.limit]


def shards_for(query: Query) -> list[int]:
    # Similar words have unrelated hashes, so only an exact match has a known shard.
    if query.mode == "exact":
        return [shard_of(query.text)]
    return list(range(SHARD_COUNT))
