"""Searches one shard on one server, which may be this one."""

import asyncio
from collections.abc import AsyncIterator

import aiohttp
from aiohttp import web
from index import Index
from query import Match, Query

# Further calls wait for a connection. The limit is per server, so a slow one cannot use them all.
CONNECTIONS_PER_SERVER_MAX = 256


class Unavailable(Exception):
    """A shard could not be searched. If this is not caught, the client receives status 503."""


class Peers:
    session: aiohttp.ClientSession

    def __init__(self, me: str, addresses: dict[str, str], index: Index) -> None:
        self.me = me
        self.servers = sorted(addresses)  # All names, in the same order on every server.
        self.addresses = addresses
        self.index = index

    async def search(self, server: str, shard: int, query: Query, timeout_ms: int) -> list[Match]:
        """Raises Unavailable if the server is unreachable, too slow, or lacks the shard."""
        if server == self.me:
            if not self.index.holds(shard):
                raise Unavailable(f"{server} does not hold shard {shard}")
            return self.index.search(shard, query)
        try:
            async with self.session.get(
                f"http://{self.addresses[server]}/shards/{shard}/search",
                params={"q": query.text, "mode": query.mode, "limit": query.limit},
                timeout=aiohttp.ClientTimeout(total=timeout_ms / 1000),
                raise_for_status=True,
            ) as response:
                return [Match(**match) for match in (await response.json())["results"]]
        except (aiohttp.ClientError, asyncio.TimeoutError) as error:
            cause = str(error) or "timed out"
            raise Unavailable(f"shard {shard} on {server}: {cause}") from error

    async def connection_pool(self, _app: web.Application) -> AsyncIterator[None]:
        """Keeps connections open for as long as the application runs."""
        connector = aiohttp.TCPConnector(limit=0, limit_per_host=CONNECTIONS_PER_SERVER_MAX)
        async with aiohttp.ClientSession(connector=connector) as self.session:
            yield
