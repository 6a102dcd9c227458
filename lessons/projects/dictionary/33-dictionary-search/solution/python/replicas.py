"""Searches one shard, using any of its replicas."""

import asyncio
import random

from peers import Peers, Unavailable
from placement import replicas_of
from query import Match, Query

TIMEOUT_MS = 1000
# Well above a healthy replica's latency, so that few requests are sent twice.
HEDGE_MS = 50


async def search_shard(peers: Peers, shard: int, query: Query) -> list[Match]:
    """Returns the shard's best matches, or raises Unavailable if no replica responds."""
    untried = by_preference(peers, shard)
    running: set[asyncio.Task[list[Match]]] = set()
    errors: list[str] = []
    try:
        while untried or running:
            if untried:
                call = peers.search(untried.pop(0), shard, query, TIMEOUT_MS)
                running.add(asyncio.create_task(call))
            # A slow call keeps running, because the next replica may be slower still.
            done, running = await asyncio.wait(
                running,
                timeout=HEDGE_MS / 1000 if untried else None,
                return_when=asyncio.FIRST_COMPLETED,
            )
            errors += [str(task.exception()) for task in done if task.exception()]
            for task in done:
                if not task.exception():
                    return task.result()
    finally:
        for task in running:
            task.cancel()
    raise Unavailable("; ".join(errors))


def by_preference(peers: Peers, shard: int) -> list[str]:
    # The local copy needs no network. A random order spreads the load over the others.
    replicas = replicas_of(shard, peers.servers)
    return sorted(replicas, key=lambda server: (server != peers.me, random.random()))
