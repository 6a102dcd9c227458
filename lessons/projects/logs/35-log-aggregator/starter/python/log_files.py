"""Lists and reads the files of a log that is rotated by renaming."""

import os
import re
import zlib
from dataclasses import dataclass
from pathlib import Path
from typing import BinaryIO, Optional

FINGERPRINT_BYTES_MAX = 256
# A suffix this long is a counter or a date, so higher is newer. In logrotate's classic
# numbering (app.log.1, app.log.2), higher is older.
ASCENDING_DIGITS_MIN = 6


@dataclass(frozen=True)
class LogFile:
    path: Path  # Changes when the log is rotated.
    id: str  # Never changes.

    def read(self, offset: int, size: int) -> bytes:
        """Returns up to `size` bytes. Raises OSError if the file was renamed after its listing."""
        with self.path.open("rb") as file:
            if identify(file) != self.id:
                raise OSError(f"{self.path} was rotated")
            file.seek(offset)
            return file.read(size)


def list_files(log: Path) -> list[LogFile]:
    """Returns the log's files, oldest first. Those without a first line are left out."""
    # A scan that overlaps a rotation can miss a file, so wait for two that agree.
    previous = scan(log)
    while (files := scan(log)) != previous:
        previous = files
    return files


def scan(log: Path) -> list[LogFile]:
    rotated = re.compile(re.escape(log.name) + r"[.-](\d+)")
    ranked = []
    for name in os.listdir(log.parent):
        if match := rotated.fullmatch(name):
            sign = 1 if len(match[1]) >= ASCENDING_DIGITS_MIN else -1
            ranked.append((sign * int(match[1]), name))
    files = []
    for path in [log.with_name(name) for _, name in sorted(ranked)] + [log]:
        try:
            with path.open("rb") as file:
                if file_id := identify(file):
                    files.append(LogFile(path, file_id))
        except FileNotFoundError:
            continue
    return files


def identify(file: BinaryIO) -> Optional[str]:
    # The inode number survives a rename, but is reused after a deletion. A checksum of the
    # first line tells the two files apart.
    head = file.readline(FINGERPRINT_BYTES_MAX)
    if not head.endswith(b"\n") and len(head) < FINGERPRINT_BYTES_MAX:
        return None
    return f"{os.fstat(file.fileno()).st_ino}-{zlib.crc32(head):08x}"
