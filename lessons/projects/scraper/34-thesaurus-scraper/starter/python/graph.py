"""The synonym graph: one hash in the store, which maps each word to a JSON list."""

import json
from typing import Optional

from store import Store

GRAPH = "graph"
SCAN_COUNT = 1_000


class Graph:
    def __init__(self, store: Store) -> None:
        self.store = store

    async def save(self, word: str, synonyms: list[str]) -> None:
        """Replaces the word's entry, so saving a page twice is harmless."""
        await self.store.call("HSET", GRAPH, word, json.dumps(synonyms))

    async def synonyms(self, word: str) -> Optional[list[str]]:
        return json.loads(await self.store.call("HGET", GRAPH, word) or "null")

    async def size(self) -> int:
        return await self.store.call("HLEN", GRAPH)

    async def entries(self) -> dict[str, list[str]]:
        # The store limits the size of a reply, so the hash is read in parts.
        entries: dict[str, list[str]] = {}
        cursor = 0
        while True:
            cursor, part = await self.store.call("HSCAN", GRAPH, cursor, "COUNT", SCAN_COUNT)
            entries.update((word, json.loads(synonyms)) for word, synonyms in part.items())
            if cursor == 0:
                return entries
