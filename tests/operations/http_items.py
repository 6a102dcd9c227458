"""The `Items` of the systems that use HTTP: tasks, messages and files."""

from __future__ import annotations

import json
import re
from typing import Any

import s3
from connections import Http, Refused, WebSocket, http_request
from harness.ports import HOST
from items import Items
from protocols import FilesClient, UnexpectedResponse


class HttpItems(Items):
    CONNECTIONS: tuple[type, ...] = (Http,)

    def __init__(self) -> None:
        super().__init__()
        # The task IDs or sequence numbers of the items that are known to have been added.
        self._numbers: dict[str, int] = {}

    def _http(self, port: int, method: str, path: str, body: bytes | None = None) -> bytes | None:
        """Returns the body of the response, or `None` for status 404."""
        with self._connection(port, Http) as connection:
            status, content = connection.call(method, path, body, self._headers(port, method, path))
        if status < 300 or (status == 404 and body is None):
            return None if status == 404 else content
        error = Refused if self._is_refusal(status, content) else UnexpectedResponse
        raise error(f"{method} {path.rstrip('_')}: {status} {content.decode()[:300]}")

    def _is_refusal(self, status: int, content: bytes) -> bool:
        return status in (429, 503) and b'"outcome":"unknown"' not in content

    def _json(self, port: int, method: str, path: str, body: bytes | None = None) -> Any:
        return json.loads(self._http(port, method, path, body) or "{}")

    def _headers(self, port: int, method: str, path: str) -> dict:
        return {}


class QueueItems(HttpItems):
    def add(self, port: int, name: str, text: str) -> None:
        task = self._json(port, "POST", "/task", self._body(text))["taskId"]
        self._numbers[name] = int(task.removeprefix("task-"))

    def encode_add(self, port: int, name: str, text: str) -> bytes:
        return http_request(port, "POST", "/task", self._body(text), {})

    def read(self, port: int, name: str) -> str | None:
        return self._json(port, "GET", f"/task/task-{self._numbers[name]}").get("payload")

    def find(self, port: int, names: list[str]) -> dict[str, str | None]:
        found, after = {}, min(self._numbers.values(), default=1) - 1
        while tasks := self._json(port, "GET", f"/pending?after={after}&limit=1000")["tasks"]:
            for task in tasks:
                after = int(task["id"].removeprefix("task-"))
                if task["type"] == "item":
                    name = task["payload"].partition(":")[0]
                    found[name], self._numbers[name] = task["payload"], after
        return {name: found.get(name) for name in names}

    def remove(self, port: int, name: str) -> None:
        self._http(port, "DELETE", f"/task/task-{self._numbers[name]}")

    def _body(self, text: str) -> bytes:
        return json.dumps({"type": "item", "payload": text}).encode()


class ChatItems(HttpItems):
    """Each group is a room, because only clearing a room frees all the memory of its messages.

    That needs an administrator or, in earlier releases, the author of the room's first message.
    """

    CONNECTIONS = (Http, WebSocket)
    SIZE_MAX = 15_000
    OWNER, SENDER = "owner", "drill"

    def __init__(self) -> None:
        super().__init__()
        self._owned_rooms: set[str] = set()

    def text(self, name: str, size: int) -> str:
        # The limit on a message counts characters, and this one has four bytes.
        return f"{name}:" + "\U0001f300" * (size // 4)

    def add(self, port: int, name: str, text: str) -> None:
        if (room := self._room(name)) not in self._owned_rooms:
            first = {"room": room, "content": "first", "clientMsgId": name}
            with self._connection(port, WebSocket) as connection:
                connection.send({"type": "join", "room": room})
                connection.receive("history", room=room)
                connection.send({"type": "message", "data": first})
                connection.receive("ack", clientMsgId=name)
                connection.send({"type": "leave", "room": room})
            self._owned_rooms.add(room)
        message = self._json(port, "POST", self._path(name), self._body(text))
        self._numbers[name] = message["sequence"]

    def encode_add(self, port: int, name: str, text: str) -> bytes:
        return http_request(port, "POST", self._path(name), self._body(text), {})

    def read(self, port: int, name: str) -> str | None:
        path = f"{self._path(name)}?since={self._numbers[name] - 1}&limit=1"
        return next((it["content"] for it in self._json(port, "GET", path)["messages"]), None)

    def find(self, port: int, names: list[str]) -> dict[str, str | None]:
        found: dict[str, str] = {}
        for path in set(map(self._path, names)):
            since = 0
            while page := self._json(port, "GET", f"{path}?since={since}").get("messages"):
                found.update((it["content"].partition(":")[0], it["content"]) for it in page)
                since = page[-1]["sequence"]
        return {name: found.get(name) for name in names}

    def remove(self, port: int, name: str) -> None:
        room = self._room(name)
        # An empty room may be deleted, along with the record of its first author.
        if self._json(port, "GET", f"{self._path(name)}?since=0&limit=1").get("messages"):
            with self._connection(port, WebSocket) as connection:
                connection.send({"type": "clear_history", "room": room})
                connection.receive("history", room=room, messages=[])
        self._owned_rooms.discard(room)

    def remove_all(self, port: int, names: list[str]) -> None:
        super().remove_all(port, list({self._room(name): name for name in names}.values()))

    def _open(self, port: int, kind: type) -> Any:
        connection = kind(port)
        if kind is WebSocket:
            connection.send({"type": "hello", "user": self.OWNER, "token": "the owner's token"})
            connection.receive("connected", user=self.OWNER)
        return connection

    def _room(self, name: str) -> str:
        return re.sub("[{}]", "", name.partition(".")[0])

    def _path(self, name: str) -> str:
        return f"/rooms/{self._room(name)}/messages"

    def _body(self, text: str) -> bytes:
        return json.dumps({"sender": self.SENDER, "content": text}, ensure_ascii=False).encode()


class FileItems(HttpItems):
    """Only the index is in memory, so long keys fill it."""

    KEY_BYTES = 1000
    MEMORY_LIMITS = range(96 << 10, 256 << 10)

    def memory_bytes(self, size: int) -> int:
        return self.KEY_BYTES

    def add(self, port: int, name: str, text: str) -> None:
        self._http(port, "PUT", self._path(name), text.encode())

    def encode_add(self, port: int, name: str, text: str) -> bytes:
        path = self._path(name)
        return http_request(port, "PUT", path, text.encode(), self._headers(port, "PUT", path))

    def read(self, port: int, name: str) -> str | None:
        content = self._http(port, "GET", self._path(name))
        return None if content is None else content.decode()

    def remove(self, port: int, name: str) -> None:
        self._http(port, "DELETE", self._path(name))

    def _path(self, name: str) -> str:
        return f"/{FilesClient.BUCKET}/" + re.sub("[{}]", "", name).ljust(self.KEY_BYTES, "_")

    def _headers(self, port: int, method: str, path: str) -> dict:
        return s3.signed_headers(f"{HOST}:{port}", method, path)

    def _is_refusal(self, status: int, content: bytes) -> bool:
        return status == 507 or b"Nothing was changed" in content
