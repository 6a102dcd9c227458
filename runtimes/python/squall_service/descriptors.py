"""The operations on a socket's number. They block by suspending the thread."""

from __future__ import annotations

import _socket
import errno
from _weakrefset import WeakSet

from squall_shim import scheduler
from squall_shim.threads import RARITY

from . import channel, identities, threads
from .channel import readable, waiters, writable

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

FIRST_SOCKET = 1 << 20
# The most bytes in one `send`, so that a large buffer is not copied whole for each partial write.
SEND_BYTES_MAX = 1 << 20

# The family and the type of each open socket.
kinds: dict[int, tuple[int, int]] = {}
non_blocking: set[int] = set()
# The objects whose method `forget` is called with each socket that is closed.
on_close: WeakSet = WeakSet()
# The sockets that were closed while a thread was blocked on them. Linux closes them afterward.
_closing: set[int] = set()


def check_arguments(real: Callable, /, *args: Any, **kwargs: Any) -> None:
    """Calls a real function on a descriptor that is not open. It checks its arguments first."""
    try:
        real(*args, **kwargs)
    except OSError as error:
        if error.errno != errno.EBADF:
            raise


def receive(number: int, limit: int, peeks: bool, timeout: float | None) -> tuple[list, bytes]:
    line = b"receive %d %d %d" % (number, limit, peeks)
    return perform(number, readable, timeout, line)


def send(number: int, data: memoryview, timeout: float | None, address: bytes = b"") -> int:
    """As on Linux, only a call without a timeout waits until everything has been sent."""
    line = b"send %d%b" % (number, address)
    sent = 0
    while True:
        part = data[sent : sent + SEND_BYTES_MAX].tobytes()
        try:
            sent += int(perform(number, writable, timeout, line, part)[0][0])
        except OSError:
            if not sent:
                raise
            return sent
        if timeout is not None or sent == len(data):
            return sent


def perform(
    number: int, ready: dict[int, None], timeout: float | None, line: bytes, payload: bytes = b""
) -> tuple[list[bytes], bytes]:
    """Makes a call once the socket is in `ready`. A timeout of 0 does not block."""
    if timeout != 0 and threads.has_several():
        scheduler.stall(RARITY)
    if number not in kinds:
        raise channel.error(errno.EBADF)

    # A `send` can succeed before the socket counts as writable again.
    should_call = number in ready or ready is writable
    deadline = None if timeout is None else scheduler.now + timeout * 1e9
    try:
        while True:
            if should_call:
                try:
                    response = channel.call(line, payload)
                except BlockingIOError:
                    pass
                else:
                    scheduler.note_progress()
                    return response
            if timeout == 0:
                scheduler.spin()
                raise channel.error(errno.EAGAIN)
            wait(number, deadline)
            should_call = number in ready
    finally:
        if _closing:
            finish_closing(number)


def wait(number: int, deadline: float | None) -> None:
    """Suspends the thread until the socket's readiness changes. Fails after `deadline`, in ns."""
    if deadline is not None and scheduler.now >= deadline:
        raise _socket.timeout("timed out")

    suspension = scheduler.Suspension(scheduler.current)
    waiters.setdefault(number, []).append(suspension)
    try:
        seconds = None if deadline is None else (deadline - scheduler.now) / 1e9
        scheduler.suspend(seconds, suspension)
        scheduler.stall()
    finally:
        waiters[number].remove(suspension)
        if not waiters[number]:
            del waiters[number]


def dup(number: int) -> int:
    if number not in kinds:
        raise channel.error(errno.EBADF)
    copy = int(channel.call(b"dup %d" % number)[0][0])
    kinds[copy] = kinds[number]
    set_blocking(copy, number not in non_blocking)
    return copy


def set_blocking(number: int, is_blocking: bool) -> None:
    if is_blocking:
        non_blocking.discard(number)
    else:
        non_blocking.add(number)


def close(number: int) -> None:
    if kinds.pop(number, None) is None:
        raise channel.error(errno.EBADF)
    non_blocking.discard(number)
    if on_close:
        for listener in on_close:
            listener.forget(number)
    _closing.add(number)
    finish_closing(number)


def finish_closing(number: int) -> None:
    if number in _closing and number not in waiters:
        _closing.remove(number)
        channel.call(b"close %d" % number)
        readable.pop(number, None)
        writable.pop(number, None)


def pair() -> tuple[int, int]:
    identities.end_imports()
    first, second = map(int, channel.call(b"pair")[0])
    kinds[first] = kinds[second] = (_socket.AF_UNIX, _socket.SOCK_STREAM)
    return first, second
