"""Starts a worker, which processes several tasks at a time."""

import asyncio
import contextlib
import math
import os

import aiohttp
from crawler import Crawler
from store import Store
from work_queue import WorkQueue

# A task spends most of its time waiting for its host, while others can use other hosts.
SLOTS = int(os.environ.get("SLOTS", "8"))


async def run_slot(queue: WorkQueue, crawler: Crawler) -> None:
    while True:
        await crawler.process(await queue.dequeue())


async def main() -> None:
    async with aiohttp.ClientSession() as session:
        # A worker waits out any outage. Failing tasks instead would use up their attempts.
        queue, store = WorkQueue(session, math.inf), Store(math.inf)
        crawler = Crawler(queue, store)
        print("waiting for tasks", flush=True)
        await asyncio.gather(*(run_slot(queue, crawler) for _ in range(SLOTS)))


if __name__ == "__main__":
    with contextlib.suppress(KeyboardInterrupt):
        asyncio.run(main())
