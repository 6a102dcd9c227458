"""Sends requests to the web, through WEB_PROXY if it is set."""

import asyncio
import os
from dataclasses import dataclass
from typing import Optional

import aiohttp
from urls import normalize

WEB_PROXY = os.environ.get("WEB_PROXY") or None
USER_AGENT = "thesaurus-scraper"

FETCH_TIMEOUT_MS = int(os.environ.get("FETCH_TIMEOUT_MS", "2000"))
# The rest of a longer body is ignored.
MAX_BODY_BYTES = 1024 * 1024
REDIRECTS = (301, 302, 303, 307, 308)


class FetchError(Exception):
    """The request failed, but may succeed later."""


@dataclass
class Response:
    status: int
    # The normalized target, if this is a redirect to an http URL.
    location: Optional[str]
    is_html: bool
    text: str


async def fetch_url(url: str) -> Response:
    """Sends one request, and ends within FETCH_TIMEOUT_MS. It does not follow redirects.

    Raises FetchError if there is no response, or its status is 429 or 5xx.
    """
    timeout = aiohttp.ClientTimeout(total=FETCH_TIMEOUT_MS / 1000)
    headers = {"User-Agent": USER_AGENT}
    try:
        async with aiohttp.request(
            "GET",
            url,
            proxy=WEB_PROXY,
            headers=headers,
            timeout=timeout,
            allow_redirects=False,
            middlewares=[never_resend],
        ) as reply:
            if reply.status == 429 or reply.status >= 500:
                raise FetchError(f"status {reply.status}")
            try:
                body = await reply.content.readexactly(MAX_BODY_BYTES)
            except asyncio.IncompleteReadError as end:
                body = end.partial
    except (aiohttp.ClientError, asyncio.TimeoutError) as error:
        raise FetchError(str(error) or "timeout") from error
    target = reply.headers.get("Location") if reply.status in REDIRECTS else None
    location = normalize(target, url) if target else None
    is_html = reply.content_type == "text/html"
    return Response(reply.status, location, is_html, body.decode("utf-8-sig", "replace"))


async def never_resend(
    request: aiohttp.ClientRequest, send: aiohttp.ClientHandlerType
) -> aiohttp.ClientResponse:
    """Hides connection errors from aiohttp, which would repeat the request without any delay."""
    try:
        return await send(request)
    except aiohttp.ClientConnectionError as error:
        raise FetchError(str(error)) from error
