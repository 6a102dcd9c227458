"""The retry policy for requests to the queue."""

import asyncio
import random
from collections.abc import Awaitable, Callable
from typing import TypeVar

from client import Unavailable

T = TypeVar("T")

ATTEMPTS = 10
BASE_MS = 100
CAP_MS = 5_000


async def sleep_ms(ms: float) -> None:
    await asyncio.sleep(ms / 1000)


async def retry(
    operation: Callable[[], Awaitable[T]],
    sleep: Callable[[float], Awaitable[None]] = sleep_ms,
) -> T:
    """Returns the result of `operation`. Tests replace `sleep`, which takes milliseconds."""
    for attempt in range(ATTEMPTS - 1):
        try:
            return await operation()
        except Unavailable:
            await sleep(random.uniform(0, min(CAP_MS, BASE_MS * 2**attempt)))
    # If the last attempt fails too, the caller gets its error.
    return await operation()
