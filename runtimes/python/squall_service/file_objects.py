"""Replaces `open` and `io.FileIO`, so that a write is reported when it leaves Python's buffers."""

from __future__ import annotations

import builtins
import io
import os
import sys
from io import FileIO

from squall_shim.builtin import Builtin

from . import descriptors, files, pipes

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from typing import Any

# Python takes this from the file system. These are its sizes on ext4 and APFS.
BUFFER_BYTES = 128 << 10 if sys.version_info >= (3, 14) else 4 << 10
LINE_BUFFERING = 1
OPEN_PARAMETERS = (
    *("file", "mode", "buffering", "encoding"),
    *("errors", "newline", "closefd", "opener"),
)

_real_open = open


class _FileType(type):
    def __instancecheck__(cls, value: object) -> bool:
        return issubclass(type(value), FileIO if cls is File else cls)


class File(FileIO, metaclass=_FileType):  # type: ignore[metaclass]
    def __init__(self, *args: Any, **kwargs: Any) -> None:
        if len(args) > 3 and args[3] is None:
            args = (*args[:3], _open_descriptor, *args[4:])
        elif len(args) <= 3 and kwargs.get("opener") is None:
            kwargs["opener"] = _open_descriptor
        super().__init__(*args, **kwargs)
        self._target = files.target(self.fileno()) if self.writable() else None

    def write(self, *args: Any, **kwargs: Any) -> int:
        if self._target is None or self.closed or kwargs:
            return super().write(*args, **kwargs)
        return self._target.write(FileIO.write, self, *args)

    def truncate(self, *args: Any, **kwargs: Any) -> int:
        if self._target is None or self.closed or kwargs:
            return super().truncate(*args, **kwargs)
        return self._target.resize(FileIO.truncate, self, *args)


def _open_descriptor(path: Any, flags: int) -> int:
    return files.open_descriptor(path, flags, 0o666)


class _AcceptedError(Exception):
    """The real `open` has accepted its arguments, and was about to open the file."""


def _stop_opening(*_args: object) -> int:
    raise _AcceptedError


def _open(*args: Any, **kwargs: Any) -> Any:
    given = {**dict(zip(OPEN_PARAMETERS, args)), **kwargs}
    file, mode = given.get("file"), given.get("mode", "r")
    is_socket = isinstance(file, int) and file in descriptors.kinds
    is_writing = isinstance(mode, str) and not set(mode).isdisjoint("wax+")
    is_well_formed = len(given) == len(args) + len(kwargs) and "file" in given
    if not (is_socket or is_writing) or not is_well_formed:
        return _real_open(*args, **kwargs)

    # With a descriptor, the real function would not call the opener.
    stand_ins = {"file": os.devnull, "closefd": True} if isinstance(file, int) else {}
    try:
        _real_open(**{**given, **stand_ins, "opener": _stop_opening})
    except _AcceptedError:
        pass
    return _open_layers(is_socket, is_writing, **given)


def _open_layers(
    is_socket: bool,
    is_writing: bool,
    file: Any,
    mode: str = "r",
    buffering: int = -1,
    encoding: str | None = None,
    errors: str | None = None,
    newline: str | None = None,
    closefd: bool = True,
    opener: Any = None,
) -> Any:
    raw: Any
    if is_socket:
        raw = pipes.Stream(file, is_writing, closefd)
    else:
        path = file if isinstance(file, int) else os.fspath(file)
        raw = File(path, mode.replace("t", ""), closefd, opener)

    try:
        if buffering == 0:
            if "b" not in mode:
                _real_open(os.devnull, "r", 0)  # raises the error
            return raw

        layer = io.BufferedWriter if is_writing else io.BufferedReader
        size = buffering if buffering > LINE_BUFFERING else BUFFER_BYTES
        buffer: Any = io.BufferedRandom(raw, size) if "+" in mode else layer(raw, size)
        if "b" in mode:
            return buffer
        text = io.TextIOWrapper(buffer, encoding, errors, newline, buffering == LINE_BUFFERING)
        text.mode = mode  # type: ignore[misc]
        return text
    except BaseException:
        raw.close()
        raise


def install() -> None:
    vars(builtins)["open"] = vars(io)["open"] = Builtin(_open)
    vars(io)["FileIO"] = File
