"""Decides which lines of the log come next."""

from pathlib import Path
from typing import Optional

from batch import BATCH_BYTES_MAX, Batch, Position
from log_files import list_files


def next_batch(log: Path, start: Optional[Position]) -> Optional[Batch]:
    """Returns the complete lines that follow `start` in one file, or None if there are none yet."""
    # List before reading: a file that already has a successor cannot grow after the read.
    files = list_files(log)
    ids = [file.id for file in files]
    # If the position's file was deleted, the remaining ones are all newer.
    index, offset = 0, 0
    if start and start.file in ids:
        index, offset = ids.index(start.file), start.offset
    for file in files[index:]:
        data = file.read(offset, BATCH_BYTES_MAX)
        size = data.rfind(b"\n") + 1
        if size == 0 and len(data) == BATCH_BYTES_MAX:
            size = len(data)  # Waiting for this line's end would block the log forever.
        if size > 0:
            lines = data[:size].decode(errors="replace").removesuffix("\n").split("\n")
            return Batch(start, Position(file.id, offset + size), lines)
        offset = 0
    return None
