"""Adds checkpoints for a program whose writes bypass the file hooks, such as those of SQLite.

A copy after each message shows what a kill at that moment would leave, whoever writes the files. A
copy before each SQL statement also separates two commits that have no message between them.
"""

from __future__ import annotations

import io
import os
import sys

from squall_hooks import checkpoints
from squall_hooks.builtin import Builtin

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

# Later statements of a step get no copy, which leaves the remaining copies to its messages.
STATEMENT_COPIES_MAX = checkpoints.COPIES_MAX // 2

_unfinished_line = b""


def after_output(data: Any) -> None:
    global _unfinished_line
    lines, _, _unfinished_line = (_unfinished_line + bytes(data)).rpartition(b"\n")

    # A line to `timer` may end the turn, after which squall removes the copies.
    if lines and b'"timer"' not in lines.rpartition(b"\n")[2]:
        checkpoints.checkpoint()


def before_statement(sql: str) -> None:
    if sql.lstrip()[:6].upper() != "SELECT":
        checkpoints.checkpoint(STATEMENT_COPIES_MAX)


def write_stream(function: Callable, data: Any) -> int:
    count = function(data)
    after_output(memoryview(data)[: count or 0])
    return count


def write_descriptor(function: Callable, *args: Any, **kwargs: Any) -> int:
    if args[:1] != (1,) or not args[1:] or args[2:] or kwargs:
        return function(*args, **kwargs)
    return write_stream(Builtin(function, 1), args[1])


def without_switches(function: Callable) -> Callable:
    """Keeps a shim from switching threads in a function whose caller holds a native lock."""
    threads = sys.modules.get("squall_shim.threads")
    return Builtin(threads.call_without_switches, function) if threads else function


def connect(function: Callable, *args: Any, **kwargs: Any) -> Any:
    connection = function(*args, **kwargs)
    connection.set_trace_callback(without_switches(before_statement))
    return connection


def hook_output() -> None:
    if streams := sys.modules.get("squall_shim.streams"):
        vars(streams)["after_write"] = without_switches(after_output)
        return

    vars(os)["write"] = Builtin(write_descriptor, os.write)
    # The buffers above a raw file look up its methods at every call.
    raw = getattr(sys.stdout.buffer, "raw", sys.stdout.buffer)
    if isinstance(raw, io.FileIO):
        vars(raw)["write"] = Builtin(write_stream, raw.write)


def hook_sqlite() -> None:
    try:
        import _sqlite3
    except ImportError:
        return  # this Python was built without SQLite
    vars(_sqlite3)["connect"] = Builtin(connect, _sqlite3.connect)


def install() -> None:
    hook_output()
    hook_sqlite()
