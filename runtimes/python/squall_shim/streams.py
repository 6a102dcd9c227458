"""Replaces the standard input and output, and `select`."""

from __future__ import annotations

import atexit
import builtins
import io
import os
import posix
import select
import selectors
import sys

from . import channel, scheduler, threads
from .builtin import Builtin

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable
    from typing import Any

STREAM_FILES = {0: 0, 1: 1, "/dev/stdin": 0, "/dev/stdout": 1}

after_write: Callable[[Any], None] | None = None  # set by `squall_hooks.native_writes`
_real_select, _real_open = select.select, builtins.open


def read(descriptor: int, size: int) -> bytes:
    if descriptor != 0:
        return posix.read(descriptor, size)
    while not channel.stdin:
        scheduler.poll(channel.stdin.__len__)
        scheduler.stall()  # so that one read sometimes returns several messages
    data = bytes(channel.stdin[:size])
    del channel.stdin[:size]
    return data


def write(descriptor: int, data: Any) -> int:
    if descriptor != 1:
        return posix.write(descriptor, data)
    channel.stdout.extend(data)
    if len(channel.stdout) > channel.CHUNK_BYTES and channel.stdout.endswith(b"\n"):
        channel.send()
    if after_write:
        after_write(data)
    return len(data)


class RawStream(io.RawIOBase):
    def __init__(self, descriptor: int) -> None:
        self._descriptor = descriptor
        self.name, self.mode = [("<stdin>", "rb"), ("<stdout>", "wb")][descriptor]

    def fileno(self) -> int:
        return self._descriptor

    def readable(self) -> bool:
        return self._descriptor == 0

    def writable(self) -> bool:
        return self._descriptor == 1

    def readinto(self, buffer: Any) -> int:
        data = read(0, len(buffer))
        buffer[: len(data)] = data
        return len(data)

    def write(self, data: Any) -> int:
        return write(1, data)


def _stream(descriptor: int, mode: str, buffering: int) -> Any:
    stream: Any = RawStream(descriptor)
    if buffering != 0:
        stream = io.BufferedWriter(stream) if descriptor else io.BufferedReader(stream)
    if "b" in mode:
        return stream
    return io.TextIOWrapper(stream, "utf-8", None, "\n", buffering == 1, buffering == 0)


def _open(file: Any, mode: str = "r", buffering: int = -1, *args: Any, **kwargs: Any) -> Any:
    if isinstance(file, (int, str)) and file in STREAM_FILES:
        return _stream(STREAM_FILES[file], mode, buffering)
    return _real_open(file, mode, buffering, *args, **kwargs)


def _select(
    readers: Iterable, writers: Iterable, _errors: Iterable, timeout: float | None = None
) -> tuple[list, list, list]:
    """Other files can be polled for real, since only this process uses them."""
    inputs = {file if isinstance(file, int) else file.fileno(): file for file in readers}
    outputs = {file if isinstance(file, int) else file.fileno(): file for file in writers}
    real = [it for it in inputs if it > 1], [it for it in outputs if it > 1]

    def ready() -> tuple[list, list, list]:
        readable, writable, _ = _real_select(*real, (), 0) if any(real) else ([], [], [])
        readable += [0] if channel.stdin and 0 in inputs else []
        writable += [1] if 1 in outputs else []
        return [inputs[it] for it in readable], [outputs[it] for it in writable], []

    found = ready()
    if any(found) or (timeout is not None and timeout <= 0):
        scheduler.spin(scheduler.YIELD_SPINS)
        return found
    scheduler.poll(lambda: any(ready()), timeout)
    scheduler.stall()
    return ready()


class Selector(selectors.SelectSelector):
    _select = staticmethod(_select)

    def __init__(self) -> None:
        super().__init__()
        threads.order_futures()
        # The threads of a program with an event loop are mere helpers.
        threads.preempts = False


def _set_blocking(descriptor: int, is_blocking: bool) -> None:
    if descriptor > 1:
        posix.set_blocking(descriptor, is_blocking)


def _flush_at_exit(stdout: io.TextIOWrapper) -> None:
    if not stdout.closed:
        stdout.flush()
    channel.send()


def install() -> None:
    # A program that forgets to flush must fail, as it does in real time.
    is_unbuffered = getattr(sys.stdout, "write_through", False)
    stdin, stdout = _stream(0, "r", -1), _stream(1, "w", 0 if is_unbuffered else -1)
    vars(sys).update(stdin=stdin, __stdin__=stdin, stdout=stdout, __stdout__=stdout)
    atexit.register(_flush_at_exit, stdout)
    vars(builtins)["open"] = vars(io)["open"] = Builtin(_open)
    vars(os).update(read=Builtin(read), write=Builtin(write), set_blocking=_set_blocking)
    vars(select)["select"] = _select
    for name in ("Default", "Select", "Poll", "Epoll", "Kqueue"):
        vars(selectors)[name + "Selector"] = Selector
