"""Copies Python's SQLite library into the current directory, without its section headers.

The copy still loads, but squall finds no symbols in it, as in a stripped static executable.
"""

from __future__ import annotations

import sqlite3
from pathlib import Path

# The offsets of `e_shoff`, and of `e_shnum` and `e_shstrndx`, in an ELF header.
TABLE_OFFSET = slice(40, 48)
TABLE_COUNTS = slice(60, 64)

sqlite3.connect(":memory:").close()
files = Path("/proc/self/maps").read_text().split()
library = bytearray(Path(next(path for path in files if "/libsqlite3.so" in path)).read_bytes())
library[TABLE_OFFSET] = bytes(8)
library[TABLE_COUNTS] = bytes(4)
Path("libsqlite3.so.0").write_bytes(library)
