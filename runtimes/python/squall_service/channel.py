"""The calls to squall, and the readiness of the sockets, which every response updates."""

from __future__ import annotations

import errno
import os
import posix
from posix import _exit, read, write

from squall_shim import scheduler

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import NoReturn

CHUNK_BYTES = 1 << 16
READABLE, WRITABLE = 1, 2
# A response lists this socket if time has passed during the call.
CLOCK = 0
RECORD = b"%d record\n%b"

# The sockets that are ready, in the order in which they became so, as epoll reports them.
readable: dict[int, None] = {}
writable: dict[int, None] = {}
# The threads that are blocked on each socket.
waiters: dict[int, list[scheduler.Suspension]] = {}
# A recorder may set this. It gets the line of each call, and returns the payload of a `record` call
# to precede it, or nothing. It must not make calls itself.
before_call: Callable[[bytes], bytes | None] | None = None

_descriptor = -1


def call(line: bytes, payload: bytes = b"") -> tuple[list[bytes], bytes]:
    """Returns the values and the payload of the response, or raises its error."""
    message = b"%d %b\n%b" % (len(payload), line, payload)
    if before_call and (events := before_call(line)):
        message = RECORD % (len(events), events) + message
    words, payload = _exchange(message)

    status = 2
    if words[1] != b"0":
        status += 2 * int(words[1])
        _update_readiness(words[2:status])
    if words[status] != b"ok":
        raise error(getattr(errno, words[status].decode(), errno.EIO))
    return words[status + 1 :], payload


def record(events: bytes) -> None:
    """Makes the one call that has no response."""
    _send(RECORD % (len(events), events))


def error(number: int) -> OSError:
    return OSError(number, os.strerror(number))


def escape(reason: str) -> NoReturn:
    """Reports an operation that cannot be simulated. `reason` follows the program's name."""
    try:
        call(b"escape", reason.encode(errors="replace"))
    finally:
        _exit(1)


def set_clocks(now_us: bytes, wall_offset_us: bytes) -> None:
    # Readings take time, so the program's clock can be slightly ahead of squall's.
    scheduler.now = max(scheduler.now, int(now_us) * 1_000)
    scheduler.wall_offset = int(wall_offset_us) * 1_000


def _send(message: bytes) -> None:
    try:
        sent = write(_descriptor, message)
        while sent < len(message):
            sent += write(_descriptor, memoryview(message)[sent:])
    except ConnectionError:
        _exit(0)


def _exchange(message: bytes) -> tuple[list[bytes], bytes]:
    """Exits at the end of the stream, since squall has then ended the run."""
    _send(message)
    try:
        received = read(_descriptor, CHUNK_BYTES)
        while b"\n" not in received:
            received += read(_descriptor, CHUNK_BYTES) or _exit(0)
        line, _, payload = received.partition(b"\n")
        words = line.split()
        while (missing := int(words[0]) - len(payload)) > 0:
            payload += read(_descriptor, missing) or _exit(0)
    except ConnectionError:
        _exit(0)
    return words, payload


def _update_readiness(words: list[bytes]) -> None:
    has_time_passed = False
    for index in range(0, len(words), 2):
        number, events = int(words[index]), int(words[index + 1])
        if number == CLOCK:
            has_time_passed = True
            continue

        if events & READABLE:
            readable[number] = None
        else:
            readable.pop(number, None)
        if events & WRITABLE:
            writable[number] = None
        else:
            writable.pop(number, None)
        if events and number in waiters:
            for suspension in waiters[number]:
                suspension.resume()

    if has_time_passed:
        set_clocks(*call(b"clock")[0])


def connect() -> None:
    """Takes over the standard input, and leaves an empty one to the program."""
    global _descriptor
    _descriptor = posix.dup(0)
    empty = posix.open(os.devnull, os.O_RDONLY)
    posix.dup2(empty, 0)
    posix.close(empty)
