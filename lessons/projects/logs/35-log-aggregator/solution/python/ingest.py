"""Stores each line from an agent exactly once."""

from typing import Optional

from batch import Batch, Position
from store import Store
from timestamps import split_time


class Ingest:
    def __init__(self, store: Store) -> None:
        self.store = store
        self.positions: dict[str, Position] = dict(store.saved_positions())

    def accept(self, host: str, batch: Batch) -> Optional[Position]:
        """Stores the batch if it continues the host's log. Returns the position to continue at."""
        current = self.positions.get(host)
        # Any other batch would repeat lines or leave a gap.
        if batch.start != current:
            return current
        self.store.append(host, [split_time(line) for line in batch.lines], batch.end)
        self.store.sync()
        self.positions[host] = batch.end
        return batch.end
