"""Finds lines by host, time and text."""

from query import SEGMENTS_PER_PAGE_MAX, Page, Query  # noqa: F401
from segment import Line, Segment
from store import Store


async def search(store: Store, query: Query) -> Page:
    """Returns the next page of matching lines, in the order of their numbers."""
    # Exercise (step 4): scan the segments that may match.
    return Page([], None)


def may_match(segment: Segment, query: Query) -> bool:
    """Returns False if the summary proves that none of the segment's lines match."""
    # Exercise (step 3)
    return True


def matches(line: Line, query: Query) -> bool:
    # Exercise (step 3)
    return True
