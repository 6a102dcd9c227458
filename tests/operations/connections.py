"""Connections that stay open between requests, and clients that disconnect early."""

from __future__ import annotations

import base64
import http.client
import json
import os
import socket
import struct
from typing import Any

from harness import resp
from harness.ports import HOST
from protocols import TIMEOUT_SECONDS, UnexpectedResponse

# RFC 6455, section 5.2.
FINAL_TEXT_FRAME, MASKED, TEXT_OPCODE = 0x81, 0x80, 1
LENGTH_BYTES = {126: 2, 127: 8}

# The members inherit the variable.
CHAT_ADMIN_PASSWORD = os.environ.setdefault("CHAT_ADMIN_PASSWORD", "the password of the drill")


class Refused(UnexpectedResponse):
    """An error response that guarantees that the request had no effect."""


class Redis(resp.Connection):
    def __init__(self, port: int) -> None:
        super().__init__(port, TIMEOUT_SECONDS)

    def call(self, *words: object) -> Any:
        """Returns the reply, and raises an error reply."""
        reply = self.exchange([words])[0]
        if isinstance(reply, resp.ErrorReply):
            raise reply if str(reply).startswith("UNKNOWN") else Refused(f"{words[0]}: {reply}")
        return reply


class Http:
    def __init__(self, port: int) -> None:
        self._connection = http.client.HTTPConnection(HOST, port, timeout=TIMEOUT_SECONDS)
        self._connection.connect()

    def close(self) -> None:
        self._connection.close()

    def call(
        self, method: str, path: str, body: bytes | None = None, headers: dict | None = None
    ) -> tuple[int, bytes]:
        """Returns the status and the body."""
        self._connection.request(method, path, body, headers or {})
        response = self._connection.getresponse()
        return response.status, response.read()


class WebSocket:
    """Exchanges JSON frames with a chat member, as its administrator."""

    def __init__(self, port: int) -> None:
        self._socket = socket.create_connection((HOST, port), TIMEOUT_SECONDS)
        self._stream = self._socket.makefile("rb")
        headers = {"Upgrade": "websocket", "Connection": "Upgrade", "Sec-WebSocket-Version": "13"}
        headers["Sec-WebSocket-Key"] = base64.b64encode(os.urandom(16)).decode()
        headers["Authorization"] = f"Bearer {CHAT_ADMIN_PASSWORD}"
        self._socket.sendall(http_request(port, "GET", "/ws", b"", headers))
        if not (status := self._stream.readline()).startswith(b"HTTP/1.1 101"):
            raise UnexpectedResponse(f"GET /ws: {status!r}")
        http.client.parse_headers(self._stream)

    def close(self) -> None:
        self._stream.close()
        self._socket.close()

    def send(self, frame: dict) -> None:
        """Sends a frame of at most 125 bytes. Its mask is zero, which leaves it unchanged."""
        text = json.dumps(frame).encode()
        self._socket.sendall(bytes([FINAL_TEXT_FRAME, MASKED | len(text), 0, 0, 0, 0]) + text)

    def receive(self, kind: str, **fields: object) -> None:
        """Skips frames until one has this type and these fields. Raises an `error` frame."""
        while True:
            first, length = self._read(2)
            if length in LENGTH_BYTES:
                length = int.from_bytes(self._read(LENGTH_BYTES[length]), "big")
            payload = self._read(length)
            if first & 0xF != TEXT_OPCODE:
                continue
            frame = json.loads(payload)
            if frame["type"] == "error":
                raise UnexpectedResponse(payload.decode())
            if frame["type"] == kind and fields.items() <= frame["data"].items():
                return

    def _read(self, count: int) -> bytes:
        if len(data := self._stream.read(count)) < count:
            raise ConnectionError("the WebSocket closed")
        return data


def http_request(port: int, method: str, path: str, body: bytes, headers: dict) -> bytes:
    fields = {"host": f"{HOST}:{port}", "content-length": len(body), **headers}
    lines = [f"{method} {path} HTTP/1.1", *(f"{name}: {it}" for name, it in fields.items())]
    return "\r\n".join([*lines, "", ""]).encode() + body


def send_unanswered(port: int, data: bytes) -> socket.socket:
    """Sends `data` over a new connection, from which nothing will be read."""
    connection = socket.create_connection((HOST, port), TIMEOUT_SECONDS)
    connection.sendall(data)
    return connection


def disconnect(connection: socket.socket, resets: bool) -> None:
    """Closes a connection with a TCP reset, or in the ordinary way."""
    if resets:
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    connection.close()
