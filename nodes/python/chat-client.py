#!/usr/bin/env python3
"""A client of squall's chat, for the terminal.

    pip install websockets
    ./chat.py ada

What you type is said in the room. `/join ROOM` goes to another one, `/to NAME` speaks to one person
alone, until you say `/to` or `/join`, and `/quit` ends. If the server dies, the client goes on at
another one, where it stopped.

CHAT_URL has the servers, with commas. What proves that the name is yours is kept in NAME.token, and
behind it the number of the last message to you alone.
"""

import asyncio
import json
import os
import secrets
import sys
import threading
import uuid
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any
from urllib.parse import quote

import websockets

SERVERS = os.environ.get(
    "CHAT_URL", "ws://127.0.0.1:8081/ws,ws://127.0.0.1:8082/ws,ws://127.0.0.1:8083/ws"
).split(",")
CONTENT_CHARS_MAX = 4_000

Send = Callable[..., Awaitable[None]]


def visible(text: str) -> str:
    """A text that cannot move the cursor, or begin a line as if somebody else had said it."""
    return "".join(c if c.isprintable() else ascii(c)[1:-1] for c in text)


class Chat:
    def __init__(self, user: str) -> None:
        self.user = user
        # What proves that the name is ours: the first one who says it with the name.
        self.file = Path(quote(user, safe="") + ".token")
        kept = self.file.read_text().split() if self.file.exists() else []
        self.token = kept[0] if kept else secrets.token_hex(16)
        # The last private message that we have.
        self.last_private = int(kept[1]) if len(kept) > 1 else 0
        # The timestamps of the last messages, by room, which show whether a restore has replaced
        # them. The key of the last private message is empty.
        self.timestamps: dict[str, int] = {"": int(kept[2]) if len(kept) > 2 else 0}
        self.keep()
        self.room = "lobby"
        # Who alone hears what is typed; empty: everybody in the room.
        self.receiver = ""
        # The last message that we have, by room: from there on we go on.
        self.last: dict[str, int] = {}
        # What nobody has acknowledged, by id. With the same id it can be said again.
        self.waiting: dict[str, dict] = {}
        self.typed: asyncio.Queue[str | None] = asyncio.Queue()

    async def run(self) -> None:
        """Talks to one server after the other, until there is nothing left to say."""
        while True:
            try:
                async with websockets.connect(SERVERS[0], open_timeout=2) as socket:
                    await self.talk(socket)
                    return
            except (OSError, asyncio.TimeoutError, websockets.WebSocketException):
                print(f"… {SERVERS[0]} is gone, trying the next one", file=sys.stderr)
                SERVERS.append(SERVERS.pop(0))
                await asyncio.sleep(0.2)

    async def talk(self, socket: Any) -> None:
        async def send(**frame: object) -> None:
            await socket.send(json.dumps(frame))

        private = {"last_seq": self.last_private, "last_timestamp": self.timestamps.get("")}
        await send(type="hello", user=self.user, token=self.token, **private)
        for room in {self.room, *self.last}:
            await self.enter(room, send)
        for frame in list(self.waiting.values()):
            await send(**frame)
        hearing = asyncio.create_task(self.hear(socket, send))
        saying = asyncio.create_task(self.say(send))
        try:
            # Hearing ends only with the connection.
            done, _ = await asyncio.wait({hearing, saying}, return_when=asyncio.FIRST_COMPLETED)
            done.pop().result()
        finally:
            hearing.cancel()
            saying.cancel()

    async def enter(self, room: str, send: Send) -> None:
        if room in self.last:
            last = {"last_seq": self.last[room], "last_timestamp": self.timestamps.get(room)}
            await send(type="resume", room=room, **last)
        else:
            await send(type="join", room=room)

    async def say(self, send: Send) -> None:
        """Says what is typed, until that ends and all of it is acknowledged."""
        while True:
            # One line after the other: they keep their order even if one has to be said again.
            while self.waiting:
                await asyncio.sleep(0.01)
            line = await self.typed.get()
            if line is None:
                # Another connection ends in the same way.
                self.typed.put_nowait(None)
                return
            word, _, rest = line.partition(" ")
            id = uuid.uuid4().hex
            if word == "/quit":
                return
            if word == "/to":
                # Names may have spaces, so nothing else is in this line.
                self.receiver = rest.strip()
                whom = f"{self.receiver} alone hears" if self.receiver else "all hear"
                print(f"… {whom} what you say now", file=sys.stderr)
                continue
            if word == "/join":
                self.room, self.receiver = rest.strip(), ""
                await self.enter(self.room, send)
                continue
            if word.startswith("/"):
                known = "/join ROOM, /to NAME and /quit"
                print(f"… {word} is no command: there are {known}", file=sys.stderr)
                continue
            if len(line) > CONTENT_CHARS_MAX:
                print(f"… at most {CONTENT_CHARS_MAX} characters", file=sys.stderr)
                continue
            if self.receiver:
                whisper = {"to": self.receiver, "content": line, "clientMsgId": id}
                frame: dict = {"type": "private", **whisper}
            else:
                data = {"room": self.room, "content": line, "clientMsgId": id}
                frame = {"type": "message", "data": data}
            self.waiting[id] = frame
            await send(**frame)

    async def hear(self, socket: Any, send: Send) -> None:
        async for text in socket:
            frame = json.loads(text)
            data = frame.get("data", {})
            if frame["type"] == "resumed":
                if data["to"] < self.last[data["room"]]:
                    # The servers have lost their data: these are other messages.
                    self.last[data["room"]] = 0
                    await send(type="history", room=data["room"], since=0)
            elif frame["type"] == "history":
                for message in data["messages"]:
                    self.show(message)
                self.last.setdefault(data["room"], 0)
            elif frame["type"] == "message":
                self.show(data)
            elif frame["type"] == "private":
                self.last_private = data["sequence"]
                self.timestamps[""] = data["timestamp"]
                self.keep()
                print(
                    f"{visible(data['from'])}, to you alone: {visible(data['content'])}",
                    flush=True,
                )
            elif frame["type"] == "ack":
                self.waiting.pop(data["clientMsgId"], None)
            elif frame["type"] == "error":
                again = self.waiting.get(data.get("clientMsgId", ""))
                if data["code"] == "history_replaced" and data["room"] in self.last:
                    self.last[data["room"]] = data["from"] - 1
                if data["code"] == "auth":
                    sys.exit(f"{data['message']}: choose another one")
                if not again and data["code"] == "unavailable":
                    raise ConnectionError("the server does not reach the others")
                if again and data["code"] in ("unknown", "unavailable"):
                    await asyncio.sleep(0.5)
                    await send(**again)
                else:
                    self.waiting.pop(data.get("clientMsgId", ""), None)
                    print(f"… {data['message']}", file=sys.stderr)
        raise ConnectionError("the server has ended the connection")

    def keep(self) -> None:
        self.file.write_text(f"{self.token}\n{self.last_private}\n{self.timestamps['']}\n")

    def show(self, message: dict) -> None:
        """Prints a message, unless it was there before."""
        room, sequence = message["room"], message["sequence"]
        if sequence > self.last.get(room, 0):
            self.last[room] = sequence
            self.timestamps[room] = message["timestamp"]
            user, content = visible(message["user"]), visible(message["content"])
            print(f"#{room} {user}: {content}", flush=True)


async def main() -> None:
    chat = Chat(sys.argv[1] if len(sys.argv) > 1 else os.environ.get("USER", "somebody"))
    loop = asyncio.get_running_loop()

    def read() -> None:
        for line in sys.stdin:
            if line.strip():
                loop.call_soon_threadsafe(chat.typed.put_nowait, line.strip())
        loop.call_soon_threadsafe(chat.typed.put_nowait, None)

    threading.Thread(target=read, daemon=True).start()
    await chat.run()


if __name__ == "__main__":
    try:
        asyncio.run(main())
    except KeyboardInterrupt:
        pass
