"""Messages between servers. Each is a request to POST /internal/NAME with a JSON body."""

import asyncio
from collections.abc import Awaitable
from functools import cache
from typing import Any, Callable

import aiohttp

from config import MEMBERS

# The function that handles each type of incoming message. Its result is the response.
handlers: dict[str, Callable[[Any], Awaitable[Any]]] = {}


class NoResponse(Exception):
    """The call failed. The other server may or may not have handled the message."""


@cache
def session() -> aiohttp.ClientSession:
    # With a connection limit, calls to a dead server would block calls to the others.
    return aiohttp.ClientSession(connector=aiohttp.TCPConnector(limit=0))


async def call(server: str, name: str, message: Any, timeout: float) -> Any:
    """Runs the handler `name` on another server and returns its result. Never retries.

    Raises NoResponse if the connection fails or `timeout` seconds pass.
    """
    url = f"http://{MEMBERS[server]}/internal/{name}"
    limit = aiohttp.ClientTimeout(total=timeout)
    try:
        async with session().post(url, json=message, timeout=limit) as response:
            response.raise_for_status()
            return await response.json()
    except (aiohttp.ClientError, asyncio.TimeoutError) as error:
        raise NoResponse(f"no response from {server}") from error
