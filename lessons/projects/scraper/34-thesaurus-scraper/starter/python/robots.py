"""Downloads and caches each site's robots.txt, as RFC 9309 describes."""

import asyncio
import time
from dataclasses import dataclass

from fetcher import USER_AGENT, FetchError, fetch_url
from protego import Protego
from yarl import URL

DEFAULT_DELAY_MS = 100
# A site that asks for a longer delay is not crawled at all.
MAX_DELAY_MS = 60_000
MAX_REDIRECTS = 5
CACHE_MS = 3_600_000
# Beyond this, the oldest entry is evicted.
MAX_CACHED_SITES = 1_000

# Caching the download itself lets concurrent callers share one request.
cache: dict[URL, tuple[float, "asyncio.Task[Protego]"]] = {}


@dataclass
class Rule:
    allowed: bool
    delay_ms: int


async def rule_for(url: str) -> Rule:
    """Returns the site's rule for this URL. Raises FetchError if robots.txt is unavailable."""
    site = URL(url).origin()
    if site not in cache or cache[site][0] < time.monotonic():
        cache[site] = (time.monotonic() + CACHE_MS / 1000, asyncio.create_task(download(site)))
    _, pending = cache[site]
    if len(cache) > MAX_CACHED_SITES:
        del cache[next(iter(cache))]
    try:
        robots = await pending
    except FetchError:
        cache.pop(site, None)
        raise
    seconds = robots.crawl_delay(USER_AGENT)
    delay_ms = DEFAULT_DELAY_MS if seconds is None else seconds * 1000
    if not 0 <= delay_ms <= MAX_DELAY_MS:
        return Rule(False, MAX_DELAY_MS)
    return Rule(robots.can_fetch(url, USER_AGENT), round(delay_ms))


async def download(site: URL) -> Protego:
    response = await fetch_url(f"{site}/robots.txt")
    for _ in range(MAX_REDIRECTS):
        if response.location:
            response = await fetch_url(response.location)
    # A site without the file allows everything.
    return Protego.parse(response.text if response.status == 200 else "")
