"""Makes the functions of `os` accept the numbers of sockets. A pipe is a pair of sockets."""

from __future__ import annotations

import errno
import fcntl
import io
import os
import posix
import stat

from squall_shim.arguments import replace_result
from squall_shim.builtin import Builtin

from . import channel, descriptors, files
from .descriptors import FIRST_SOCKET, non_blocking

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any


class Stream(io.RawIOBase):
    """The raw file that `open` returns for a socket's number."""

    def __init__(self, number: int, is_writing: bool, owns_number: bool) -> None:
        self.name = number
        self._is_writing = is_writing
        self._owns_number = owns_number

    def fileno(self) -> int:
        return self.name

    def readable(self) -> bool:
        return not self._is_writing

    def writable(self) -> bool:
        return self._is_writing

    def readinto(self, buffer: Any) -> int | None:
        try:
            return _read_into(self.name, buffer)
        except BlockingIOError:
            return None

    def write(self, data: Any) -> int | None:
        try:
            return write(self.name, data)
        except BlockingIOError:
            return None

    def close(self) -> None:
        if not self.closed and self._owns_number:
            descriptors.close(self.name)
        super().close()


def write(number: int, data: Any) -> int:
    with memoryview(data).cast("B") as view:
        return descriptors.send(number, view, _timeout(number))


def _read(number: int, size: int) -> bytes:
    return descriptors.receive(number, size, False, _timeout(number))[1] if size else b""


def _read_into(number: int, buffer: Any) -> int:
    return _read_vector(number, [buffer])


def _read_vector(number: int, buffers: Any) -> int:
    views = [memoryview(buffer).cast("B") for buffer in buffers]
    data = _read(number, sum(map(len, views)))
    rest = memoryview(data)
    for view in views:
        with view:
            view[: len(rest)] = rest[: len(view)]
            rest = rest[len(view) :]
    return len(data)


def _timeout(number: int) -> float | None:
    return 0 if number in non_blocking else None


def _pipe(real_ends: tuple[int, int], *_flags: int) -> tuple[int, int]:
    ends = descriptors.pair()
    for end, real_end in zip(ends, real_ends):
        descriptors.set_blocking(end, posix.get_blocking(real_end))
        posix.close(real_end)
    return ends


def _send_file(real: Callable, *args: Any, **kwargs: Any) -> int:
    given = dict(zip(("out_fd", "in_fd", "offset", "count"), args), **kwargs)
    is_descriptor = isinstance(given.get("out_fd"), int) and 0 <= given["out_fd"] < 1 << 31
    if not is_descriptor or len(given) != len(args) + len(kwargs):
        return real(*args, **kwargs)  # raises the error
    descriptors.check_arguments(real, **{**given, "out_fd": -1})
    return _copy(**given)


def _copy(out_fd: int, in_fd: int, offset: int | None, count: int) -> int:
    """Copies through `os.write`, which handles both sockets and files."""
    start = posix.lseek(in_fd, 0, os.SEEK_CUR) if offset is None else offset
    data = posix.pread(in_fd, min(count, descriptors.SEND_BYTES_MAX), start)
    sent = os.write(out_fd, data) if data else 0
    if offset is None:
        posix.lseek(in_fd, sent, os.SEEK_CUR)
    return sent


def _status(number: int) -> os.stat_result:
    if number not in descriptors.kinds:
        raise channel.error(errno.EBADF)
    return os.stat_result((stat.S_IFSOCK | 0o777, number, 0, 1, 0, 0, 0, 0, 0, 0))


def _control(number: int, command: int, argument: int = 0) -> int:
    if command == fcntl.F_GETFL:
        return os.O_RDWR | (os.O_NONBLOCK if number in non_blocking else 0)
    if command == fcntl.F_SETFL:
        descriptors.set_blocking(number, not argument & os.O_NONBLOCK)
    elif command not in (fcntl.F_GETFD, fcntl.F_SETFD):
        channel.escape(f"calls fcntl with the command {command} on a socket or a pipe")
    return 0


def _refusal(name: str) -> Callable:
    return lambda *_args, **_kwargs: channel.escape(f"calls {name} on a socket or a pipe")


def dispatch(for_socket: Callable, for_file: Callable, *args: Any, **kwargs: Any) -> Any:
    if not args and "fd" in kwargs and for_socket in (descriptors.close, _status):
        args = (kwargs.pop("fd"),)
    number = args[0] if args else None
    if for_socket in ACCEPT_OBJECTS and hasattr(number, "fileno"):
        number = number.fileno()  # type: ignore[union-attr]
    if type(number) is not int or not FIRST_SOCKET <= number < 1 << 31:
        return for_file(*args, **kwargs)

    # No real descriptor has a socket's number.
    descriptors.check_arguments(for_file, *args, **kwargs)
    return for_socket(number, *args[1:], **kwargs)


_refuse_ioctl = _refusal("ioctl")
# Only the functions of `fcntl` take a socket object in place of its number.
ACCEPT_OBJECTS = (_control, _refuse_ioctl)


def install() -> None:
    for_sockets: dict[str, Callable] = {
        "close": descriptors.close,
        "dup": descriptors.dup,
        "dup2": _refusal("os.dup2"),
        "fstat": _status,
        "get_blocking": lambda number: number not in non_blocking,
        "get_inheritable": lambda _number: False,
        "read": _read,
        "readinto": _read_into,
        "readv": _read_vector,
        "set_blocking": descriptors.set_blocking,
        "set_inheritable": lambda _number, _is_inheritable: None,
        "write": write,
        "writev": lambda number, buffers: write(number, b"".join(buffers)),
    }
    for name, for_socket in for_sockets.items():
        if hasattr(os, name):
            files.replace(name, Builtin(dispatch, for_socket, getattr(os, name)))

    for name in ("pipe", "pipe2"):
        replace_result(os, name, _pipe)
    vars(os)["sendfile"] = Builtin(_send_file, os.sendfile)
    vars(fcntl)["fcntl"] = Builtin(dispatch, _control, fcntl.fcntl)
    vars(fcntl)["ioctl"] = Builtin(dispatch, _refuse_ioctl, fcntl.ioctl)
