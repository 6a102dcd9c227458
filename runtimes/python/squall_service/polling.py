"""Replaces `select`, `poll`, `epoll` and the selectors. They need no call to squall.

Pipes are pairs of sockets, so every real descriptor is a file, and always ready.
"""

from __future__ import annotations

import errno
import operator
import select
import selectors
from selectors import EVENT_READ, EVENT_WRITE

from squall_shim import scheduler
from squall_shim.arguments import is_duration
from squall_shim.builtin import Builtin

from . import channel, descriptors
from .channel import readable, writable
from .descriptors import FIRST_SOCKET

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

# The event bits of `poll`. Linux, macOS and epoll all use these values.
IN, PRIORITY, OUT, ERROR, HANG_UP, INVALID = 1, 2, 4, 8, 16, 32
KNOWN_EVENTS = IN | PRIORITY | OUT | ERROR | HANG_UP | INVALID

_real_select, _real_poll = select.select, select.poll


def _wait_for(find: Callable[[], list], seconds: float | None) -> list:
    """Returns the result of `find` once that is not empty, or after the timeout."""
    found = find()
    if found or (seconds is not None and seconds <= 0):
        scheduler.spin(scheduler.YIELD_SPINS)
        return found

    scheduler.poll(find, seconds)
    scheduler.stall()  # so that several events sometimes arrive together
    return find()


def _number(file: Any) -> int:
    _real_poll().register(file)  # raises any error
    return file if isinstance(file, int) else file.fileno()


def _events(number: int) -> int:
    if number < FIRST_SOCKET:
        return IN | OUT
    return (IN if number in readable else 0) | (OUT if number in writable else 0)


def _is_closed(number: int) -> bool:
    return number >= FIRST_SOCKET and number not in descriptors.kinds


def _select(*args: Any, **kwargs: Any) -> tuple[list, list, list]:
    timeout = args[3] if len(args) == 4 else None
    if kwargs or len(args) not in (3, 4) or not (timeout is None or is_duration(timeout)):
        _real_select(*args, **kwargs)  # raises the error
    for files in args[:3]:
        if not isinstance(files, (list, tuple, set)) and not hasattr(files, "__iter__"):
            _real_select(files, (), (), 0)  # raises the error

    readers, writers, errors = args[:3]
    timeout = None if timeout is None else float(timeout)
    # The third list is for urgent data, which no peer can send.
    watched = [
        (file, _number(file), event)
        for files, event in ((readers, IN), (writers, OUT), (errors, PRIORITY))
        for file in files
    ]
    if any(_is_closed(number) for _, number, _ in watched):
        raise channel.error(errno.EBADF)
    if real_files := [number for _, number, _ in watched if number < FIRST_SOCKET]:
        _real_select(real_files, (), (), 0)  # fails for one that is not open

    found = _wait_for(lambda: [row for row in watched if _events(row[1]) & row[2]], timeout)
    ready_readers = [file for file, _, event in found if event == IN]
    ready_writers = [file for file, _, event in found if event == OUT]
    return ready_readers, ready_writers, []


class Poll:
    """A failed socket is readable and writable, but has neither POLLERR nor POLLHUP."""

    def __init__(self) -> None:
        self._masks: dict[int, int] = {}

    def register(self, *args: Any, **kwargs: Any) -> None:
        _real_poll().register(*args, **kwargs)
        self._watch(*args)

    def _watch(self, fd: Any, eventmask: int = IN | PRIORITY | OUT) -> None:
        if eventmask & ~KNOWN_EVENTS:
            channel.escape(f"polls with the flags {eventmask & ~KNOWN_EVENTS:#x}")
        self._masks[_number(fd)] = eventmask

    def modify(self, fd: Any, eventmask: int) -> None:
        if _number(fd) not in self._masks:
            raise channel.error(errno.ENOENT)
        self._watch(fd, operator.index(eventmask))

    def unregister(self, fd: Any) -> None:
        del self._masks[_number(fd)]

    def poll(self, *args: Any, **kwargs: Any) -> list[tuple[int, int]]:
        # A real poll returns at once if it has a descriptor that is not open.
        checker = _real_poll()
        checker.register(FIRST_SOCKET)
        checker.poll(*args, **kwargs)
        return self._wait(None if not args or args[0] is None else float(args[0]) / 1e3)

    def _wait(self, seconds: float | None) -> list[tuple[int, int]]:
        return _wait_for(self._find, None if seconds is None or seconds < 0 else seconds)

    def _find(self) -> list[tuple[int, int]]:
        return [
            (number, events)
            for number, mask in self._masks.items()
            if (events := INVALID if _is_closed(number) else _events(number) & mask)
        ]


class Epoll(Poll):
    """Level-triggered. Closing a socket unregisters it."""

    def __init__(self, sizehint: int = -1, flags: int = 0) -> None:
        super().__init__()
        self.closed = False
        descriptors.on_close.add(self)

    def register(self, fd: Any, eventmask: int = IN | PRIORITY | OUT) -> None:
        if _number(fd) in self._masks:
            raise channel.error(errno.EEXIST)
        self._watch(fd, operator.index(eventmask))

    def unregister(self, fd: Any) -> None:
        if self._masks.pop(_number(fd), None) is None:
            raise channel.error(errno.EBADF if _is_closed(_number(fd)) else errno.ENOENT)

    def poll(self, timeout: float | None = None, maxevents: int = -1) -> list[tuple[int, int]]:
        found = self._wait(timeout)
        if 0 < maxevents < len(found):
            # As on Linux, the others come first next time.
            del found[maxevents:]
            for number, _ in found:
                self._masks[number] = self._masks.pop(number)
        return found

    def forget(self, number: int) -> None:
        self._masks.pop(number, None)

    def fileno(self) -> int:
        channel.escape("uses the descriptor of an epoll object")

    def close(self) -> None:
        self.closed = True

    def __enter__(self) -> Any:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Selector(selectors.SelectSelector):
    """Takes time in proportion to the readable sockets and the registered writers."""

    _fd_to_key: dict[int, selectors.SelectorKey]
    _readers: set[int]
    _writers: set[int]

    def __init__(self) -> None:
        super().__init__()
        self._has_files = False

    def register(self, fileobj: Any, events: int, data: Any = None) -> selectors.SelectorKey:
        key = super().register(fileobj, events, data)
        self._has_files |= key.fd < FIRST_SOCKET
        return key

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        return _wait_for(self._find, timeout)

    def _find(self) -> list[tuple[selectors.SelectorKey, int]]:
        keys = self._fd_to_key
        if not self._writers and not self._has_files:
            if not readable:
                return []
            return [(keys[number], EVENT_READ) for number in readable if number in self._readers]

        found = []
        for number, key in keys.items():
            events = _events(number)
            events = (EVENT_READ if events & IN else 0) | (EVENT_WRITE if events & OUT else 0)
            if events & key.events:
                found.append((key, events & key.events))
        return found


def install() -> None:
    vars(select).update(select=Builtin(_select), poll=Poll)
    if hasattr(select, "epoll"):
        vars(select)["epoll"] = Epoll
    for name in ("Default", "Select", "Poll", "Epoll", "Kqueue"):
        if hasattr(selectors, name + "Selector"):
            vars(selectors)[name + "Selector"] = Selector
