"""Processes one task: fetches its URL, and records the entry and the links."""

from frontier import Frontier
from graph import Graph
from page import parse_page
from politeness import Politeness
from robots import rule_for
from store import Store
from work_queue import Task, WorkQueue


class Crawler:
    def __init__(self, queue: WorkQueue, store: Store) -> None:
        self.queue = queue
        self.frontier = Frontier(queue, store)
        self.politeness = Politeness(store)
        self.graph = Graph(store)

    async def process(self, task: Task) -> None:
        """Visits the task's URL, and reports the outcome to the queue."""
        try:
            with self.queue.heartbeats(task):
                await self.visit(task.url)
        except Exception as error:  # noqa: BLE001 (no page may crash the worker)
            print(f"{task.url}: {error!r}", flush=True)
            await self.queue.fail(task, str(error))
        else:
            # This comes last: until now, a crash must lead to another delivery.
            await self.queue.complete(task)

    async def visit(self, url: str) -> None:
        """Fetches one URL and stores the results. Any part of this may run twice."""
        rule = await rule_for(url)
        if not rule.allowed:
            return
        response = await self.politeness.fetch(url, rule.delay_ms)
        if response.location:
            # As a task, the target gets its own robots.txt check and turn, and loops end.
            await self.frontier.add([response.location])
        elif response.status == 200 and response.is_html:
            page = parse_page(response.text, url)
            if page.word:
                await self.graph.save(page.word, page.synonyms)
            await self.frontier.add(page.links)
