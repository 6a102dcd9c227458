"""Prints each file that contains a part of a key, also within an archive, gzip or Base64.

Usage: search.py KEYS PATH..., where the file KEYS has one key on each line.
"""

from __future__ import annotations

import base64
import binascii
import gzip
import io
import re
import sys
import zipfile
import zlib
from collections.abc import Iterator
from pathlib import Path

# A truncated key is a leak too. The first bytes of a key are its provider's public prefix.
PREFIX_BYTES = 13
PART_BYTES = 10
BASE64 = re.compile(rb"[A-Za-z0-9+/]{24,}={0,2}")


def unpack(data: bytes) -> Iterator[bytes]:
    """Yields the data, and everything that is packed or encoded in it."""
    yield data
    if data.startswith(b"PK\x03\x04"):
        archive = zipfile.ZipFile(io.BytesIO(data))
        for name in archive.namelist():
            yield from unpack(archive.read(name))
    elif data.startswith(b"\x1f\x8b"):
        yield from unpack(gzip.decompress(data))

    # An exported page has its run as raw deflate in Base64.
    for encoded in BASE64.findall(data):
        try:
            decoded = base64.b64decode(encoded)
            yield decoded
            yield zlib.decompress(decoded, wbits=-15)
        except (binascii.Error, zlib.error):
            continue


def main() -> None:
    keys = Path(sys.argv[1]).read_bytes().split()
    parts = [part for key in keys for part in (key[PREFIX_BYTES:][:PART_BYTES], key[-PART_BYTES:])]
    parts = [part for part in parts if len(part) == PART_BYTES]
    for top in map(Path, sys.argv[2:]):
        for file in sorted(top.rglob("*")) if top.is_dir() else [top]:
            if file.is_dir():
                continue
            contents = b"\n".join(unpack(file.read_bytes()))
            if found := [part.decode() for part in parts if part in contents]:
                print(f"{file}: {' '.join(found)}")


main()
