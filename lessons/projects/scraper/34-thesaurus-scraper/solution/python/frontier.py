"""The frontier: the URLs that have been discovered, but not yet fetched."""

from store import Store
from work_queue import WorkQueue

SEEN = "seen"
# Once the crawl has seen this many URLs, it ignores new ones.
MAX_URLS = 100_000


class Frontier:
    def __init__(self, queue: WorkQueue, store: Store) -> None:
        self.queue = queue
        self.store = store

    async def add(self, urls: list[str]) -> None:
        """Ensures that each of these normalized URLs has, or has had, exactly one task."""
        if not urls:
            return
        seen = await self.store.call("SMISMEMBER", SEEN, *urls)
        new = [url for url, is_seen in zip(urls, seen) if not is_seen]
        if not new:
            return
        room = max(0, MAX_URLS - await self.store.call("SCARD", SEEN))
        for url in new[:room]:
            # In this order, a crash can only repeat the enqueue, which the key makes harmless.
            await self.queue.enqueue(url, key=url)
            await self.store.call("SADD", SEEN, url)
