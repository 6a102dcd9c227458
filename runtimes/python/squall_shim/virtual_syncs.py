"""Leaves out real syncs. In virtual time, a power loss follows the hooks' log of syncs."""

from __future__ import annotations

import os
import posix
import stat
import sys

from .builtin import Builtin

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from collections.abc import Callable
    from types import FrameType
    from typing import Any

# The commands of macOS: F_FULLFSYNC and F_BARRIERFSYNC.
SYNC_COMMANDS = (51, 85)


def _can_skip(file: Any) -> bool:
    """Returns false if the real call would fail, which it then must do."""
    try:
        mode = posix.fstat(file if isinstance(file, int) else file.fileno()).st_mode
    except Exception:  # noqa: BLE001
        return False
    return stat.S_ISREG(mode) or stat.S_ISDIR(mode)


def _return_to(caller: FrameType) -> None:
    if threads := sys.modules.get("squall_shim.threads"):
        threads.return_from_builtin(caller)


def _sync(function: Callable, *args: Any, **kwargs: Any) -> None:
    if len(args) + len(kwargs) != 1 or not _can_skip(args[0] if args else kwargs.get("fd")):
        function(*args, **kwargs)
    _return_to(sys._getframe(1))


def _control(function: Callable, *args: Any, **kwargs: Any) -> Any:
    is_skipped = len(args) > 1 and args[1] in SYNC_COMMANDS and _can_skip(args[0])
    result = 0 if is_skipped else function(*args, **kwargs)
    _return_to(sys._getframe(1))
    return result


def install() -> None:
    for name in ("fsync", "fdatasync"):
        if hasattr(os, name):
            vars(os)[name] = Builtin(_sync, getattr(os, name))
    if sys.platform == "darwin":
        import fcntl

        vars(fcntl)["fcntl"] = Builtin(_control, fcntl.fcntl)
