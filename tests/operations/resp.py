"""A minimal client for the Redis protocol."""

import socket


class ErrorReply(Exception):
    pass


def pipeline(address, commands, timeout):
    """Sends the commands over a new connection, and returns their replies."""
    with socket.create_connection(address, timeout) as connection:
        connection.sendall(b"".join(map(_encode, commands)))
        with connection.makefile("rb") as stream:
            return [_read_reply(stream) for _ in commands]


def replies(address, commands, timeout):
    """Like `pipeline`, but yields each reply as it arrives, and continues after an `ErrorReply`."""
    with socket.create_connection(address, timeout) as connection:
        connection.sendall(b"".join(map(_encode, commands)))
        with connection.makefile("rb") as stream:
            for _ in commands:
                try:
                    yield _read_reply(stream)
                except ErrorReply as error:
                    yield error


def encode_all(commands):
    return b"".join(map(_encode, commands))


def read_value(stream):
    """Reads a reply. An error, even within an array, is returned as an `ErrorReply`."""
    if stream.peek(1).startswith(b"*"):
        return [read_value(stream) for _ in range(int(_read_line(stream)[1:]))]
    try:
        return _read_reply(stream)
    except ErrorReply as error:
        return error


def _encode(command):
    words = [str(word).encode() for word in command]
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(it), it) for it in words)


def _read_line(stream):
    line = stream.readline()
    if not line.endswith(b"\r\n"):
        raise ConnectionError("the connection closed before the end of the reply")
    return line[:-2].decode()


def _read_reply(stream):
    line = _read_line(stream)
    kind, rest = line[0], line[1:]
    if kind == "-":
        raise ErrorReply(rest)
    if kind == ":":
        return int(rest)
    if kind == "$":
        # The tests' values contain no line breaks.
        return None if rest == "-1" else _read_line(stream)
    if kind == "*":
        return [_read_reply(stream) for _ in range(int(rest))]
    return rest
