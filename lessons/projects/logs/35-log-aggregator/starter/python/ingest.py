"""Stores each line from an agent exactly once."""

from typing import Optional

from batch import Batch, Position
from store import Store
from timestamps import split_time


class Ingest:
    def __init__(self, store: Store) -> None:
        self.store = store
        # Exercise (step 6): recover each host's position.
        self.positions: dict[str, Position] = {}

    def accept(self, host: str, batch: Batch) -> Optional[Position]:
        """Stores the batch if it continues the host's log. Returns the position to continue at."""
        # Exercise (steps 5 and 6): this stores every batch, and does not make it durable.
        self.store.append(host, [split_time(line) for line in batch.lines], batch.end)
        return batch.end
