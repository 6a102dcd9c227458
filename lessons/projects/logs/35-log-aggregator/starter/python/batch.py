"""The messages that agents send to the collector."""

from dataclasses import dataclass
from typing import Optional

BATCH_BYTES_MAX = 256 * 1024  # Of the log file. A longer line is split into several.


@dataclass(frozen=True)
class Position:
    """A place in a host's log. Everything before it has been read."""

    file: str  # A LogFile's `id`.
    offset: int  # In bytes.


@dataclass(frozen=True)
class Batch:
    """The lines between two positions, without their newlines."""

    start: Optional[Position]  # None is the beginning of the log.
    end: Position
    lines: list[str]
