"""A minimal pipelining client for the Redis protocol (RESP2)."""

import socket


class ErrorReply(Exception):
    """The server replied with an error."""


class Connection:
    def __init__(self, address, timeout):
        self.socket = socket.create_connection(address, timeout)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.stream = self.socket.makefile("rb")

    def close(self):
        self.stream.close()
        self.socket.close()

    def call(self, *words):
        return self.pipeline([words])[0]

    def pipeline(self, commands):
        """Returns the replies, or raises the first error once all of them have arrived."""
        self.socket.sendall("".join(map(encode, commands)).encode())
        errors = []
        replies = [self.read(errors) for _ in commands]
        if errors:
            raise ErrorReply(errors[0])
        return replies

    def read(self, errors):
        line = self.stream.readline()
        kind, rest = line[:1], line[1:-2]
        if kind in (b"$", b"*") and rest == b"-1":
            return None
        if kind == b"$":
            return self.stream.read(int(rest) + 2)[:-2].decode()
        if kind == b"*":
            return [self.read(errors) for _ in range(int(rest))]
        if kind == b":":
            return int(rest)
        if kind == b"-":
            errors.append(rest.decode())
        elif kind != b"+":
            raise ConnectionError(f"expected a reply, but received {line!r}")
        return rest.decode()


def encode(words):
    """Encodes a command whose words are ASCII strings or numbers."""
    return f"*{len(words)}\r\n" + "".join(f"${len(it)}\r\n{it}\r\n" for it in map(str, words))
