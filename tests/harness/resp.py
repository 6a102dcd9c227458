"""A minimal pipelining client for the Redis protocol (RESP2)."""

from __future__ import annotations

import socket
from collections.abc import Collection, Iterable
from typing import Any

from .ports import HOST

Words = Iterable[object]


class ErrorReply(Exception):
    """The server replied with an error."""


class Connection:
    def __init__(self, port: int, timeout: float) -> None:
        self._socket = socket.create_connection((HOST, port), timeout)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._stream = self._socket.makefile("rb")

    def close(self) -> None:
        self._stream.close()
        self._socket.close()

    def call(self, *words: object) -> Any:
        return self.pipeline([words])[0]

    def pipeline(self, commands: Collection[Words]) -> list[Any]:
        """Returns the replies. Raises the first error, and leaves any later replies unread."""
        self.send(commands)
        replies = []
        errors: list[ErrorReply] = []
        for _ in commands:
            replies.append(self._read(errors))
            if errors:
                raise errors[0]
        return replies

    def exchange(self, commands: Collection[Words]) -> list[Any]:
        """Like `pipeline`, but returns errors as `receive` does."""
        self.send(commands)
        return [self.receive() for _ in commands]

    def send(self, commands: Iterable[Words]) -> None:
        self._socket.sendall(encode_all(commands))

    def receive(self) -> Any:
        """Returns the next reply. An error, at any depth, is a value of type `ErrorReply`."""
        return self._read([])

    def _read(self, errors: list[ErrorReply]) -> Any:
        line = _strip_terminator(self._stream.readline())
        kind, rest = line[:1], line[1:]
        if kind in ("$", "*") and rest == "-1":
            return None
        if kind == "$":
            return _strip_terminator(self._stream.read(int(rest) + 2), int(rest))
        if kind == "*":
            return [self._read(errors) for _ in range(int(rest))]
        if kind == ":":
            return int(rest)
        if kind == "-":
            errors.append(ErrorReply(rest))
            return errors[-1]
        if kind != "+":
            raise ConnectionError(f"expected a reply, but received {line!r}")
        return rest


def encode_all(commands: Iterable[Words]) -> bytes:
    parts = []
    for command in commands:
        words = [str(word).encode() for word in command]
        parts += [b"*%d\r\n" % len(words), *(b"$%d\r\n%s\r\n" % (len(it), it) for it in words)]
    return b"".join(parts)


def _strip_terminator(data: bytes, length: int = 0) -> str:
    if len(data) < length + 2 or not data.endswith(b"\r\n"):
        raise ConnectionError("the connection closed before the end of the reply")
    # Binary values stay distinct, so they can be compared.
    return data[:-2].decode(errors="surrogateescape")
