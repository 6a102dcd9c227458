"""Seeded damage to the files of a member, and records of a directory's contents."""

from __future__ import annotations

import re
from dataclasses import dataclass
from pathlib import Path
from random import Random

# Files with replicated data, as opposed to those that identify a member.
DATA_FILES = ("*.log", "JOURNAL")
ALL_FILES = (*DATA_FILES, "*.cell", "[A-Z]*")
# Damage that leaves the size unchanged is harder to notice, and so is drawn more often.
KINDS = (*["flip"] * 5, *["zero"] * 2, "truncate", "delete")
ZEROED_BYTES_MAX = 512
# A damaged record is unreadable as a whole. Those of the load are shorter than this.
RECORD_BYTES_MAX = 2048


@dataclass(frozen=True)
class Damage:
    path: Path
    original: bytes
    kind: str
    offset: int

    def __str__(self) -> str:
        return f"{self.kind} {self.path.name} at byte {self.offset}"

    def undo(self) -> None:
        self.path.write_bytes(self.original)


def damage_directory(directory: Path, patterns: tuple[str, ...], draw: Random) -> Damage:
    """Draws a pattern first, so that the many small files do not crowd out the logs."""
    matches = [sorted(it for it in directory.glob(name) if _has_data(it)) for name in patterns]
    path = draw.choice(draw.choice([paths for paths in matches if paths]))
    return damage_file(path, draw.choice(KINDS), draw)


def damage_file(path: Path, kind: str, draw: Random) -> Damage:
    """Damages a byte before the zeros that fill the rest of a preallocated file."""
    original = path.read_bytes()
    offset = 0 if kind == "delete" else int(draw.random() * len(original.rstrip(b"\0")))
    with path.open("r+b") as file:
        file.seek(offset)
        if kind == "flip":
            file.write(bytes([original[offset] ^ 1 << draw.randrange(8)]))
        elif kind == "zero":
            file.write(bytes(min(draw.randint(1, ZEROED_BYTES_MAX), len(original) - offset)))
        elif kind == "truncate":
            file.truncate()
        else:
            path.unlink()
    return Damage(path, original, kind, offset)


def stored_keys(directory: Path, keys: set[str], ignored: Damage | None = None) -> set[str]:
    """Returns the load's keys that appear in a member's logs, except in a damaged record."""
    found = set()
    for path in filter(Path.is_file, directory.iterdir()):
        content = path.read_bytes()
        if ignored and path == ignored.path:
            start = max(0, ignored.offset - RECORD_BYTES_MAX)
            content = content[:start] + b"\0" + content[ignored.offset + RECORD_BYTES_MAX :]
        found.update(re.findall(rb"live-\d-\d+", content))
    return keys & {key.decode() for key in found}


def versions(directory: Path) -> set[tuple[Path, int, int]]:
    """Returns the path, size and modification time of everything in a directory."""
    return {(it, it.stat().st_size, it.stat().st_mtime_ns) for it in directory.rglob("*")}


def _has_data(path: Path) -> bool:
    return path.is_file() and bool(path.read_bytes().strip(b"\0"))
