"""The current term and this node's vote in it, kept on disk."""

import json
import os
from pathlib import Path
from typing import Optional

# The record is overwritten in place. It fills one sector, which disks write atomically.
RECORD_BYTES = 512


class Ballot:
    def __init__(self, directory: Path) -> None:
        directory.mkdir(parents=True, exist_ok=True)
        self._file = os.open(directory / "ballot.json", os.O_RDWR | os.O_CREAT, 0o644)
        sync_directory(directory)
        self.term = 0
        self.voted_for: Optional[str] = None
        if record := os.read(self._file, RECORD_BYTES):
            self.term, self.voted_for = json.loads(record)

    def save(self, term: int, voted_for: Optional[str]) -> None:
        """Blocks until both are on disk, so that no handler can act on an unsaved vote."""
        os.pwrite(self._file, json.dumps([term, voted_for]).ljust(RECORD_BYTES).encode(), 0)
        os.fsync(self._file)
        self.term, self.voted_for = term, voted_for


def sync_directory(directory: Path) -> None:
    """Makes the creation of a file durable."""
    descriptor = os.open(directory, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
