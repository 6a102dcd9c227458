"""Finds lines by host, time and text."""

from query import SEGMENTS_PER_PAGE_MAX, Page, Query
from segment import Line, Segment
from store import Store


async def search(store: Store, query: Query) -> Page:
    """Returns the next page of matching lines, in the order of their numbers."""
    found: list[Line] = []
    candidates = [segment for segment in store.segments() if may_match(segment, query)]
    for reads, segment in enumerate(candidates):
        if reads == SEGMENTS_PER_PAGE_MAX:
            return Page(found, segment.first - 1)
        for line in await store.read(segment):
            if matches(line, query):
                found.append(line)
                if len(found) == query.limit:
                    return Page(found, line.number)
    return Page(found, None)


def may_match(segment: Segment, query: Query) -> bool:
    """Returns False if the summary proves that none of the segment's lines match."""
    return (
        segment.last > query.after
        and (query.host is None or query.host in segment.hosts)
        and segment.max_time >= query.since
        and segment.min_time < query.until
    )


def matches(line: Line, query: Query) -> bool:
    return (
        line.number > query.after
        and (query.host is None or line.host == query.host)
        and query.since <= line.time < query.until
        and query.text in line.text
    )
