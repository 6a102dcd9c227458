"""Sends a message to all servers at once, and runs background tasks."""

import asyncio
import os
from collections.abc import AsyncIterator, Coroutine
from typing import Any

import peers
from config import NODE_ID, PEERS

TIMEOUT = 1.0
# Makes this server a slow replica, for tests and experiments.
LAG = int(os.environ.get("LAG_MS", "0")) / 1000
# If set, only the entries from this server are delayed.
LAG_FROM = os.environ.get("LAG_FROM")

# The event loop holds only weak references to its tasks.
_tasks: set[asyncio.Task[Any]] = set()


def spawn(work: Coroutine[Any, Any, Any]) -> asyncio.Task[Any]:
    task = asyncio.create_task(work)
    _tasks.add(task)
    task.add_done_callback(_tasks.discard)
    return task


async def broadcast(name: str, message: dict[str, Any]) -> AsyncIterator[Any]:
    """Sends a message to every server, including this one, and yields the responses.

    This server's response comes first, then the others as they arrive. A server that fails or
    exceeds TIMEOUT is skipped. Leaving the loop early does not cancel the remaining calls.
    """
    message = {**message, "sender": NODE_ID}
    calls = [spawn(try_call(peer, name, message)) for peer in PEERS]
    yield await peers.handlers[name](message)
    for call in asyncio.as_completed(calls):
        response = await call
        if response is not None:
            yield response


async def try_call(peer: str, name: str, message: dict[str, Any]) -> Any:
    try:
        return await peers.call(peer, name, message, TIMEOUT)
    except peers.NoResponse:
        return None


async def lag(sender: str) -> None:
    """Waits for LAG_MS before an entry from another server is stored."""
    if LAG and sender != NODE_ID and LAG_FROM in (None, sender):
        await asyncio.sleep(LAG)
