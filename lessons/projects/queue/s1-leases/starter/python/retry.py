"""The retry policy for requests to the queue."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import TypeVar

T = TypeVar("T")


async def sleep_ms(ms: float) -> None:
    await asyncio.sleep(ms / 1000)


async def retry(
    operation: Callable[[], Awaitable[T]],
    sleep: Callable[[float], Awaitable[None]] = sleep_ms,
) -> T:
    """Returns the result of `operation`. Tests replace `sleep`, which takes milliseconds."""
    # A single attempt is enough for session 1. You will add retries in session 2.
    return await operation()
