"""Copies the data directory before each file operation, whenever squall asks for that.

`checkpoints.rs` describes the protocol, and the marks that order the copies among the messages.

The shim may switch threads at each call in this file, as it does in the program. Adding or removing
a call in a hook therefore changes the schedule of a seed.
"""

from __future__ import annotations

import io
import os
import posix  # a shim replaces some functions of `os`
import sys

from squall_hooks import wrap_file_functions
from squall_hooks.builtin import Builtin

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

COPIES_MAX = 32  # in one step
MARK = b'{"src":"","dest":"timer","body":{"type":"checkpoint"}}\n'
# As the first of a call's arguments.
STANDARD_STREAMS = ((0,), (1,), (2,))
HAS_MARKS = "SQUALL_CHECKPOINT_MARKS" in os.environ
OPERATIONS = (
    *("open", "rename", "replace", "remove", "unlink", "link", "symlink", "mkdir", "rmdir"),
    *("truncate", "copy_file_range", "sendfile", "splice"),
)
DESCRIPTOR_OPERATIONS = ("write", "writev", "pwrite", "pwritev", "ftruncate", "posix_fallocate")


def copy_tree(source: str, target: str) -> None:
    posix.mkdir(target)
    for entry in list(posix.scandir(source)):
        if entry.is_dir(follow_symlinks=False):
            copy_tree(entry.path, f"{target}/{entry.name}")
        else:
            with io.FileIO(entry.path) as old, io.FileIO(f"{target}/{entry.name}", "w") as new:
                new.write(old.readall())


def mark(data: str) -> None:
    if syncs := sys.modules.get("squall_hooks.syncs"):
        syncs.record_checkpoint(data)

    # A shim holds the program's output until the end of the turn, and a mark must not overtake it.
    if channel := sys.modules.get("squall_shim.channel"):
        channel.send(MARK)
    else:
        posix.write(1, MARK)


def checkpoint(copies_max: int = COPIES_MAX) -> None:
    data = os.environ.get("SQUALL_DATA", "")
    copies = data + ".checkpoints"
    if not posix.access(copies, os.F_OK):
        return

    # A shim switches threads from its profile function, and another one might write.
    profile = sys.getprofile()
    sys.setprofile(None)
    try:
        if (count := len(posix.listdir(copies))) < copies_max:
            copy_tree(data, copies + "/partial")
            posix.rename(copies + "/partial", f"{copies}/{count}")
            if HAS_MARKS:
                mark(data)
    except OSError:
        pass  # the step has ended, or else squall ignores the incomplete copy and the later ones
    finally:
        sys.setprofile(profile)


def call(function: Callable, *args: Any, **kwargs: Any) -> Any:
    checkpoint()
    return function(*args, **kwargs)


def call_on_descriptor(function: Callable, *args: Any, **kwargs: Any) -> Any:
    if args[:1] not in STANDARD_STREAMS:
        checkpoint()
    return function(*args, **kwargs)


def call_open(function: Callable, *args: Any, **kwargs: Any) -> Any:
    mode = args[1] if args[1:] else {"mode": "r", **kwargs}["mode"]
    if mode in ("r", "rb", "rt"):
        return function(*args, **kwargs)
    opened = call(function, *args, **kwargs)
    buffered = getattr(opened, "buffer", opened)
    raw = getattr(buffered, "raw", buffered)
    if isinstance(raw, io.FileIO):
        # The buffers above a raw file look up its methods at every call.
        vars(raw).update(write=Builtin(call, raw.write), truncate=Builtin(call, raw.truncate))
    return opened


def install() -> None:
    hooks: dict[str, Callable] = dict.fromkeys(OPERATIONS, call)
    hooks.update(dict.fromkeys(DESCRIPTOR_OPERATIONS, call_on_descriptor))
    wrap_file_functions(call_open, hooks)
