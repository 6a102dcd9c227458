"""An append-only file with one JSON record per line."""

import json
import os
import sys
from pathlib import Path
from typing import Any, NoReturn


def decode(data: bytes) -> list[Any]:
    return [json.loads(line) for line in data.splitlines()]


class Journal:
    def __init__(self, path: Path) -> None:
        self.path = path
        self.file = path.open("ab")
        self.size = 0
        # A new file survives a power failure only if its directory is synced too.
        directory = os.open(path.parent, os.O_RDONLY)
        os.fsync(directory)
        os.close(directory)

    def recover(self) -> list[Any]:
        """Returns the complete records, and removes a torn one from the end of the file."""
        data = self.path.read_bytes()
        self.size = data.rfind(b"\n") + 1
        self.file.truncate(self.size)
        # The previous process may have been killed between a write and its sync.
        self.sync()
        return decode(data[: self.size])

    def append(self, record: object) -> None:
        try:
            self.size += self.file.write(json.dumps(record, separators=(",", ":")).encode() + b"\n")
            self.file.flush()
        except OSError as error:
            self.abort(error)

    def sync(self) -> None:
        try:
            os.fsync(self.file.fileno())
        except OSError as error:
            self.abort(error)

    def close(self) -> None:
        self.file.close()

    def abort(self, error: OSError) -> NoReturn:
        # The file's contents are now unknown. Only a restart, with its recovery, is safe.
        print(f"cannot write {self.path}: {error}", file=sys.stderr, flush=True)
        os._exit(1)
