"""One client's WebSocket."""

from __future__ import annotations

import asyncio
import json
import uuid
from collections.abc import AsyncIterator

from aiohttp import WSCloseCode, WSMsgType, web

from message import now_ms

MAX_FRAME_BYTES = 64 * 1024
# A client that falls this far behind is disconnected. Skipping frames would leave a gap.
MAX_BACKLOG_BYTES = 4 * 1024 * 1024


class Connection:
    def __init__(self, request: web.Request, socket: web.WebSocketResponse) -> None:
        self.id = str(uuid.uuid4())
        self.user = f"user_{self.id[:8]}"  # A guest name, until the client sends `hello`.
        self.last_seen = now_ms()  # Wall-clock time, for display only.
        self.socket = socket
        self._transport = request.transport
        self._outbox: asyncio.Queue[str | None] = asyncio.Queue()
        self._backlog = 0
        self._open = True
        self._writer = asyncio.create_task(self._write())

    @classmethod
    async def accept(cls, request: web.Request) -> Connection:
        socket = web.WebSocketResponse(max_msg_size=MAX_FRAME_BYTES, compress=False)
        await socket.prepare(request)
        return cls(request, socket)

    async def receive(self) -> AsyncIterator[str]:
        """Yields the text of each frame until the connection closes."""
        async for frame in self.socket:
            if frame.type == WSMsgType.TEXT:
                self.last_seen = now_ms()
                yield frame.data

    def send(self, kind: str, data: object) -> None:
        """Queues a frame without waiting. Frames are sent in the order of the calls."""
        if not self._open:
            return
        if self._backlog > MAX_BACKLOG_BYTES:
            self._open = False
            self._outbox.put_nowait(None)
            return
        text = json.dumps({"type": kind, "data": data})
        self._backlog += len(text)
        self._outbox.put_nowait(text)

    def close(self) -> None:
        """Drops the connection without a closing handshake, which a dead client cannot finish."""
        self._open = False
        self._writer.cancel()
        if self._transport is not None:
            self._transport.abort()

    async def _write(self) -> None:
        try:
            while (text := await self._outbox.get()) is not None:
                await self.socket.send_str(text)
                self._backlog -= len(text)
            await self.socket.close(code=WSCloseCode.TRY_AGAIN_LATER)
        except ConnectionError:
            self.close()
