"""A failure detector: closes the connections of clients that have gone silent."""

import asyncio
import logging
import time
from collections.abc import AsyncIterator

from aiohttp import web

from connection import Connection

# In seconds. Clients ping every 1.5 s, so a few late heartbeats do not disconnect them.
TIMEOUT = 6.0
CHECK_INTERVAL = 0.5


class Monitor:
    def __init__(self) -> None:
        self.last_frame: dict[Connection, float] = {}

    def record(self, connection: Connection) -> None:
        """Notes that the client has just connected or sent a frame."""
        # Unlike the wall clock, the monotonic clock never jumps.
        self.last_frame[connection] = time.monotonic()

    def forget(self, connection: Connection) -> None:
        """Stops tracking a closed connection."""
        self.last_frame.pop(connection, None)

    def expire(self) -> None:
        """Closes every connection that has been silent for longer than TIMEOUT."""
        now = time.monotonic()
        for connection, last in self.last_frame.items():
            if now - last > TIMEOUT:
                print(f"{connection.user} timed out", flush=True)
                connection.close()

    async def running(self, app: web.Application) -> AsyncIterator[None]:
        """Calls `expire` periodically for as long as the application runs."""

        async def check() -> None:
            while True:
                await asyncio.sleep(CHECK_INTERVAL)
                try:
                    self.expire()
                except Exception:
                    # Otherwise the task would end, and nothing would report the error.
                    logging.getLogger(__name__).exception("expire failed")

        task = asyncio.create_task(check())
        yield
        task.cancel()


monitor = Monitor()
