"""Spaces out the requests to each host, across all workers."""

import random
import uuid

from fetcher import FETCH_TIMEOUT_MS, Response, fetch_url
from retry import sleep_ms
from store import STORE_TIMEOUT_MS, Store
from urls import host_of

POLL_MS = 100


class Politeness:
    def __init__(self, store: Store) -> None:
        self.store = store

    async def fetch(self, url: str, delay_ms: int) -> Response:
        """Fetches the URL, at least `delay_ms` after any worker's last request to its host."""
        lock, token = f"lock:{host_of(url)}", uuid.uuid4().hex
        # The lock must outlast the slowest turn, even if its holder dies right after the request.
        ttl_ms = STORE_TIMEOUT_MS + FETCH_TIMEOUT_MS + delay_ms
        while not await self.store.call("SET", lock, token, "NX", "PX", ttl_ms):
            await sleep_ms(POLL_MS * random.uniform(0.5, 1.5))
        try:
            return await fetch_url(url)
        finally:
            # A failed request has loaded the host too.
            await sleep_ms(delay_ms)
            # If the lock has expired, it may belong to another worker by now.
            await self.store.call("DELIFEQ", lock, token)
