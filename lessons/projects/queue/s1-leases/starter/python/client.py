"""Sends requests to the queue."""

import asyncio
import os
from typing import Any

import aiohttp

QUEUE_URL = os.environ.get("QUEUE_URL", "http://127.0.0.1:3000")


class Unavailable(Exception):
    """There was no usable response. The request may or may not have taken effect."""


async def post(path: str, body: dict[str, Any], timeout_ms: int) -> tuple[int, Any]:
    """Returns the response's status and JSON body, or raises Unavailable."""
    # Without a timeout, a lost response would block the caller forever.
    timeout = aiohttp.ClientTimeout(total=timeout_ms / 1000)
    try:
        async with aiohttp.request("POST", QUEUE_URL + path, json=body, timeout=timeout) as reply:
            if reply.status >= 500:
                raise Unavailable(f"status {reply.status}")
            return reply.status, None if reply.status == 204 else await reply.json()
    except (aiohttp.ClientError, asyncio.TimeoutError) as error:
        raise Unavailable(str(error) or "timeout") from error
