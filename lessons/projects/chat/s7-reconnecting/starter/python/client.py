"""A terminal client for the lobby. Usage: client.py NAME [URL]"""

import asyncio
import contextlib
import sys
import threading
import uuid
from typing import Any, Optional

import aiohttp

from backoff import reconnect_delay

ROOM = "lobby"
PING_INTERVAL = 1.5
# The server answers every ping, so this much silence means that the connection is dead.
TIMEOUT = 4.0


class Client:
    def __init__(self, user: str, url: str) -> None:
        self.user = user
        self.url = url
        self.socket: Optional[aiohttp.ClientWebSocketResponse] = None
        self.last_seq = 0
        self.unacknowledged: dict[str, str] = {}  # Content by client message ID, oldest first.
        self.failures = 0

    async def run(self) -> None:
        loop = asyncio.get_running_loop()
        threading.Thread(target=self.read_input, args=[loop], daemon=True).start()
        await asyncio.gather(self.stay_connected(), self.send_pings())

    def read_input(self, loop: asyncio.AbstractEventLoop) -> None:
        for line in sys.stdin:
            if line.strip():
                asyncio.run_coroutine_threadsafe(self.say(line.strip()), loop)

    async def say(self, content: str) -> None:
        client_msg_id = str(uuid.uuid4())
        self.unacknowledged[client_msg_id] = content
        await self.post(client_msg_id, content)

    async def stay_connected(self) -> None:
        async with aiohttp.ClientSession() as http:
            while True:
                with contextlib.suppress(aiohttp.ClientError, OSError, asyncio.TimeoutError):
                    await self.use(await asyncio.wait_for(http.ws_connect(self.url), TIMEOUT))
                self.failures += 1
                delay = reconnect_delay(self.failures)
                print(f"not connected; retrying in {delay:.2f} s", flush=True)
                await asyncio.sleep(delay)

    async def use(self, socket: aiohttp.ClientWebSocketResponse) -> None:
        self.socket = socket
        try:
            await self.send({"type": "hello", "user": self.user})
            await self.send({"type": "resume", "room": ROOM, "last_seq": self.last_seq})
            for client_msg_id, content in list(self.unacknowledged.items()):
                await self.post(client_msg_id, content)
            while (frame := await socket.receive(TIMEOUT)).type == aiohttp.WSMsgType.TEXT:
                body = frame.json()
                self.handle(body["type"], body["data"])
        finally:
            self.socket = None
            # A dead server never finishes the closing handshake.
            await asyncio.wait_for(socket.close(), 0.1)

    def handle(self, kind: str, data: dict[str, Any]) -> None:
        if kind == "resumed":
            # An open socket alone does not show that the server works, so reset the backoff here.
            self.failures = 0
            self.last_seq = min(self.last_seq, data["to"])  # The server's data may have been reset.
            print(f"connected to {self.url}", flush=True)
        elif kind == "message":
            self.last_seq = data["sequence"]
            print(f"{data['sequence']} {data['user']}: {data['content']}", flush=True)
        elif kind in ("ack", "error"):
            self.unacknowledged.pop(data["clientMsgId"], None)
            if kind == "error":
                print(f"error: {data['message']}", flush=True)

    async def send_pings(self) -> None:
        while True:
            await asyncio.sleep(PING_INTERVAL)
            await self.send({"type": "ping"})

    async def post(self, client_msg_id: str, content: str) -> None:
        data = {"room": ROOM, "content": content, "clientMsgId": client_msg_id}
        await self.send({"type": "message", "data": data})

    async def send(self, frame: object) -> None:
        # Losing a frame is safe: `use` resends everything that matters on the next connection.
        if self.socket is not None:
            with contextlib.suppress(ConnectionError):
                await self.socket.send_json(frame)


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit("usage: client.py NAME [URL]")
    url = sys.argv[2] if len(sys.argv) > 2 else "ws://127.0.0.1:8080/ws"
    with contextlib.suppress(KeyboardInterrupt):
        asyncio.run(Client(sys.argv[1], url).run())
