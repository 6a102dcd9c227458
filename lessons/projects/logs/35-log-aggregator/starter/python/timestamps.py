"""Converts between RFC 3339 and milliseconds since 1970."""

import re
import time
from datetime import datetime, timedelta, timezone
from typing import Optional

EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)
MILLISECOND = timedelta(milliseconds=1)
TIME_MAX = 253_402_300_799_999  # The end of the year 9999.
RFC_3339 = re.compile(r"(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:\.(\d{1,9}))?(Z|[+-]\d\d:\d\d)")


def now() -> int:
    return time.time_ns() // 1_000_000


def parse_time(text: str) -> Optional[int]:
    if not (match := RFC_3339.fullmatch(text)):
        return None
    # Before Python 3.11, fromisoformat accepts neither "Z" nor fractions of every length.
    fraction, zone = (match[2] or "").ljust(3, "0")[:3], match[3].replace("Z", "+00:00")
    try:
        ms = (datetime.fromisoformat(f"{match[1]}.{fraction}{zone}") - EPOCH) // MILLISECOND
    except ValueError:
        return None
    return ms if 0 <= ms <= TIME_MAX else None


def format_time(ms: int) -> str:
    return (EPOCH + ms * MILLISECOND).isoformat(timespec="milliseconds").replace("+00:00", "Z")


def split_time(line: str) -> tuple[int, str]:
    """Returns a line's time and text. A line without a timestamp gets the time of its arrival."""
    first, _, rest = line.partition(" ")
    ms = parse_time(first)
    return (now(), line) if ms is None else (ms, rest)
