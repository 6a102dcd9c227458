"""Replaces the standard input and output, and `select`."""

from __future__ import annotations

import atexit
import builtins
import errno
import io
import os
import select
import selectors
import sys

from . import channel, scheduler, threads
from .arguments import is_duration
from .builtin import Builtin

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable
    from typing import Any

STREAM_FILES = {0: 0, 1: 1, "/dev/stdin": 0, "/dev/stdout": 1}

after_write: Callable[[Any], None] | None = None  # set by `squall_hooks.native_writes`
_real_select, _real_open = select.select, builtins.open


def read(size: int) -> bytes:
    if size == 0:
        return b""
    while not channel.stdin:
        scheduler.poll(channel.stdin.__len__)
        scheduler.stall()  # so that one read sometimes returns several messages
    data = bytes(channel.stdin[:size])
    del channel.stdin[:size]
    return data


def read_into(buffer: Any) -> int:
    with memoryview(buffer).cast("B") as view:
        data = read(len(view))
        view[: len(data)] = data
    return len(data)


def _read_vector(buffers: Any) -> int:
    """A short read is always allowed."""
    return next((read_into(buffer) for buffer in buffers if memoryview(buffer).nbytes), 0)


def write(data: Any) -> int:
    if type(data) is not bytes:
        data = memoryview(data).tobytes()
    channel.stdout.extend(data)
    if len(channel.stdout) > channel.CHUNK_BYTES and channel.stdout.endswith(b"\n"):
        channel.send()
    if after_write:
        after_write(data)
    return len(data)


def _divert(stream: int, transfer: Callable, real: Callable, *args: Any, **kwargs: Any) -> Any:
    """Replaces a function of `os` for the descriptor of one standard stream."""
    if not args or type(args[0]) is not int or args[0] != stream:
        return real(*args, **kwargs)

    # The real function checks the other arguments before it notices the invalid descriptor.
    try:
        real(-1, *args[1:], **kwargs)
    except OSError as error:
        if error.errno != errno.EBADF:
            raise
    return transfer(*args[1:])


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
        return read_into(buffer)

    def write(self, data: Any) -> int:
        return write(data)


def _stream(descriptor: int, mode: str, buffering: int) -> Any:
    stream: Any = RawStream(descriptor)
    if buffering != 0:
        stream = io.BufferedWriter(stream) if descriptor else io.BufferedReader(stream)
    if "b" in mode:
        return stream
    return io.TextIOWrapper(stream, "utf-8", None, "\n", buffering == 1, buffering == 0)


def _open(*args: Any, **kwargs: Any) -> Any:
    given = {**dict(zip(("file", "mode", "buffering"), args)), **kwargs}
    file = given.get("file")
    if type(file) not in (int, str) or file not in STREAM_FILES:
        return _real_open(*args, **kwargs)
    return _stream(STREAM_FILES[file], given.get("mode", "r"), given.get("buffering", -1))


def _checked_select(*args: Any, **kwargs: Any) -> tuple[list, list, list]:
    lists = [list(files) if hasattr(files, "__next__") else files for files in args[:3]]
    timeout = args[3] if len(args) == 4 else None
    is_valid = not kwargs and len(args) in (3, 4) and (timeout is None or is_duration(timeout))
    checked: list[Any] = [*lists, 0] if is_valid else [*lists, *args[3:]]
    _real_select(*checked, **kwargs)  # raises any error
    return _select(lists[0], lists[1], lists[2], None if timeout is None else float(timeout))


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

    transfers: list[tuple[str, int, Callable]] = [
        ("read", 0, read),
        ("readinto", 0, read_into),
        ("readv", 0, _read_vector),
        ("write", 1, write),
        ("writev", 1, lambda buffers: write(b"".join(buffers))),
        ("set_blocking", 0, lambda _is_blocking: None),
        ("set_blocking", 1, lambda _is_blocking: None),
    ]
    for name, stream, transfer in transfers:
        if hasattr(os, name):
            vars(os)[name] = Builtin(_divert, stream, transfer, getattr(os, name))

    vars(select)["select"] = Builtin(_checked_select)
    for name in ("Default", "Select", "Poll", "Epoll", "Kqueue"):
        vars(selectors)[name + "Selector"] = Selector
