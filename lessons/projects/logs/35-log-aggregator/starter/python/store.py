"""Stores lines in segments.

New lines go to the active segment, a journal on the local disk. A full segment is sealed: its
summary is added to the catalog, and it never changes again. It is then uploaded, and only after
that deleted from the disk, so a crash at any point leaves at least one copy.
"""

import asyncio
import secrets
from collections import deque
from collections.abc import Iterator
from dataclasses import asdict
from pathlib import Path
from typing import Optional

from archive import Archive, Unavailable
from batch import Position
from journal import Journal, decode
from segment import Line, Segment

WAITING_SEGMENTS_MAX = 1024  # With this many not yet uploaded, new lines are refused.
CACHED_SEGMENTS_MAX = 8  # The least recently used one is evicted.
UPLOAD_POLL_S = 0.5


class Store:
    def __init__(self, directory: Path, archive: Archive, segment_bytes: int) -> None:
        directory.mkdir(parents=True, exist_ok=True)
        self.directory, self.archive, self.segment_bytes = directory, archive, segment_bytes
        self.catalog = Journal(directory / "catalog.jsonl")
        self.sealed = [Segment(**record) for record in self.catalog.recover()]
        self.waiting = deque(segment for segment in self.sealed if self.path(segment).exists())
        self.cache: dict[int, asyncio.Task[list[Line]]] = {}
        self.open_active()

    def append(self, host: str, lines: list[tuple[int, str]], position: Optional[Position]) -> None:
        """Writes the lines and the position as one record, so a crash keeps both or neither."""
        if self.journal.size > self.segment_bytes:
            self.seal()
        record = {"host": host, "position": asdict(position) if position else None, "lines": lines}
        self.journal.append(record)
        self.active_lines += self.active.add(record)

    def sync(self) -> None:
        """Makes every appended record durable. It blocks, so no other request runs meanwhile."""
        self.journal.sync()

    def saved_positions(self) -> Iterator[tuple[str, Position]]:
        """Yields pairs of host and position, oldest first."""
        for segment in self.segments():
            for host, position in segment.hosts.items():
                if position:
                    yield host, Position(**position)

    def segments(self) -> list[Segment]:
        """Returns all segments, oldest first. The last one is the active segment."""
        return [*self.sealed, self.active]

    async def read(self, segment: Segment) -> list[Line]:
        """Returns a segment's lines in order, from memory, the disk or the archive."""
        if segment is self.active:
            return self.active_lines
        # Caching the task lets concurrent searches share one download.
        task = self.cache.pop(segment.first, None)
        if task is None or (task.done() and task.exception()):
            task = asyncio.create_task(asyncio.to_thread(self.load, segment))
        self.cache[segment.first] = task
        if len(self.cache) > CACHED_SEGMENTS_MAX:
            del self.cache[next(iter(self.cache))]
        return await asyncio.shield(task)

    async def upload_forever(self) -> None:
        while True:
            try:
                while self.waiting:
                    segment = self.waiting[0]
                    path = self.path(segment)
                    await asyncio.to_thread(self.archive.put, segment.key, path.read_bytes())
                    path.unlink()
                    self.waiting.popleft()
            except (Unavailable, OSError) as error:
                print(error, flush=True)
            await asyncio.sleep(UPLOAD_POLL_S)

    def seal(self) -> None:
        if len(self.waiting) >= WAITING_SEGMENTS_MAX:
            raise Unavailable(f"{len(self.waiting)} segments are waiting for the archive")
        self.journal.sync()
        self.journal.close()
        # The random part keeps a collector with a new disk from overwriting older segments.
        self.active.key = f"{self.active.first:012}-{secrets.token_hex(4)}.jsonl.gz"
        self.catalog.append(asdict(self.active))
        self.catalog.sync()
        self.sealed.append(self.active)
        self.waiting.append(self.active)
        self.open_active()

    def open_active(self) -> None:
        last = self.sealed[-1].last if self.sealed else 0
        self.active = Segment(last + 1, last)
        self.journal = Journal(self.path(self.active))
        records = self.journal.recover()
        self.active_lines = [line for record in records for line in self.active.add(record)]

    def load(self, segment: Segment) -> list[Line]:
        try:
            data = self.path(segment).read_bytes()
        except FileNotFoundError:
            data = self.archive.get(segment.key)
        replay = Segment(segment.first, segment.first - 1)
        return [line for record in decode(data) for line in replay.add(record)]

    def path(self, segment: Segment) -> Path:
        return self.directory / f"{segment.first:012}.jsonl"
