"""The Raft log, kept in memory and in a file with one JSON entry per line."""

import json
import os
from pathlib import Path
from typing import Optional

from ballot import sync_directory
from messages import Entry

# Entries per request. A follower that is further behind catches up over several requests.
BATCH_MAX = 16


class Log:
    """Indexes start at 1. Every change is on disk when its method returns."""

    def __init__(self, directory: Path) -> None:
        self._file = (directory / "log.jsonl").open("a+b")
        sync_directory(directory)
        self._entries: list[Entry] = []
        self._ends = [0]  # The file offset at which each entry ends.
        self._file.seek(0)
        # A crash can leave a partial last line, which was never acknowledged.
        for line in self._file.read().split(b"\n")[:-1]:
            self._entries.append(json.loads(line))
            self._ends.append(self._ends[-1] + len(line) + 1)
        self._file.truncate(self._ends[-1])
        self._sync()

    @property
    def last_index(self) -> int:
        return len(self._entries)

    @property
    def last_term(self) -> int:
        return self._entries[-1]["term"] if self._entries else 0

    def entry(self, index: int) -> Entry:
        if not 1 <= index <= self.last_index:
            raise IndexError(f"no entry {index} in a log of {self.last_index}")
        return self._entries[index - 1]

    def term_at(self, index: int) -> Optional[int]:
        """Returns an entry's term: 0 for index 0, and None past the end of the log."""
        if index > self.last_index:
            return None
        return 0 if index == 0 else self.entry(index)["term"]

    def batch(self, index: int) -> list[Entry]:
        """Returns up to BATCH_MAX entries, starting at `index`."""
        return self._entries[index - 1 : index - 1 + BATCH_MAX]

    def append(self, entry: Entry) -> None:
        if entry["index"] != self.last_index + 1:
            raise IndexError(f"entry {entry['index']} cannot follow entry {self.last_index}")
        line = json.dumps(entry).encode() + b"\n"
        self._file.write(line)
        self._sync()
        self._entries.append(entry)
        self._ends.append(self._ends[-1] + len(line))

    def truncate(self, index: int) -> None:
        """Removes the entry at `index` and all later ones, if there are any."""
        if index > self.last_index:
            return
        print(f"discarding entries {self.entry(index)['index']} to {self.last_index}", flush=True)
        del self._entries[index - 1 :]
        del self._ends[index:]
        self._file.truncate(self._ends[-1])
        self._sync()

    def _sync(self) -> None:
        self._file.flush()
        os.fsync(self._file.fileno())
