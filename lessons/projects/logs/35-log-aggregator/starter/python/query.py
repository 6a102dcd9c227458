"""A search and its result."""

from dataclasses import dataclass
from typing import Optional

from segment import Line

LIMIT_MAX = 500
SEGMENTS_PER_PAGE_MAX = 8  # A page ends after this many reads, even if it is empty.


@dataclass(frozen=True)
class Query:
    host: Optional[str]  # None matches every host.
    text: str  # A case-sensitive substring; "" matches every line.
    since: int  # Inclusive.
    until: int  # Exclusive.
    limit: int
    after: int  # Only lines with a higher number match.


@dataclass(frozen=True)
class Page:
    lines: list[Line]
    next: Optional[int]  # The next page's `after`, or None if the search is complete.
