"""Detects the operations that reach outside the simulation, before they take effect."""

from __future__ import annotations

import _posixsubprocess
import _signal  # type: ignore[import-not-found]
import errno
import os
import select
import sys

from squall_shim.escapes import RANDOM_DEVICES

from . import channel, extensions

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

SUBPROCESS = "starts a subprocess"
# By the name of the audit event.
REASONS = {
    "os.exec": "replaces itself with another program",
    "os.fork": SUBPROCESS,
    "os.forkpty": SUBPROCESS,
    "os.killpg": "sends a signal to a process group",
    "os.posix_spawn": SUBPROCESS,
    "os.system": SUBPROCESS,
    "signal.pthread_kill": "sends a signal to a thread",
    "sqlite3.connect": "uses SQLite",
}
# The functions of `os` that would write a file unseen, or create a real descriptor that can block.
UNSUPPORTED_FUNCTIONS = (
    *("copy_file_range", "splice", "mkfifo", "mknod", "closerange"),
    *("eventfd", "openpty", "posix_openpt", "timerfd_create"),
)
# The values of `mmap.ACCESS_READ` and `mmap.ACCESS_COPY`.
READ_ONLY_ACCESSES = (1, 3)


def refuse(owner: object, name: str, reason: str) -> None:
    """Makes a function escape, if this platform has it."""
    if hasattr(owner, name):
        setattr(owner, name, lambda *_args, **_kwargs: channel.escape(reason))


def _refuse_subprocess(executable: Any, *_: object) -> None:
    """Names the program, since a library may have started it."""
    channel.escape(f"{SUBPROCESS} ({os.path.basename(os.fsdecode(executable))})")


def _check_open(path: Any, *_: object) -> None:
    if not isinstance(path, (str, bytes)):
        return
    path = os.fsdecode(path)
    if path in RANDOM_DEVICES:
        channel.escape(f"reads {path}")

    # These files describe the real machine. Libraries do without them, as they must on macOS.
    if path.startswith(("/proc/", "/sys/")):
        raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), path)


def _check_mapping(descriptor: int, _length: int, access: int, *_: object) -> None:
    if descriptor != -1 and access not in READ_ONLY_ACCESSES:
        channel.escape("maps a file for writing")


def _check_socket(socket: object, *_: object) -> None:
    if not getattr(socket, "is_harmless", False):
        channel.escape("opens a socket in native code")


def _check_symbol(_library: object, name: object) -> None:
    if name in extensions.FUNCTIONS or name in extensions.CLOCKS:
        channel.escape(f"uses {name} through ctypes")


def _check_import(name: str, path: str | None, *_: object) -> None:
    """Only the event for a native module has a path."""
    if path:
        extensions.check(name, path)


CHECKS: dict[str, Callable[..., None]] = {
    "ctypes.dlsym": _check_symbol,
    "import": _check_import,
    "mmap.__new__": _check_mapping,
    "open": _check_open,
    "socket.__new__": _check_socket,
    "subprocess.Popen": _refuse_subprocess,
}


def _lack_pidfd_open(*_args: object, **_kwargs: object) -> int:
    """Fails as on an old kernel. Every asyncio loop tries the call, and can do without it."""
    raise OSError(errno.ENOSYS, os.strerror(errno.ENOSYS))


def _audit(event: str, args: tuple) -> None:
    if event in CHECKS:
        CHECKS[event](*args)
    elif event in REASONS:
        channel.escape(REASONS[event])


def install() -> None:
    sys.addaudithook(_audit)
    refuse(_posixsubprocess, "fork_exec", SUBPROCESS)
    refuse(select, "kqueue", "waits with select.kqueue")
    for name in UNSUPPORTED_FUNCTIONS:
        refuse(os, name, f"calls os.{name}")
    if hasattr(os, "pidfd_open"):
        vars(os)["pidfd_open"] = _lack_pidfd_open
    for module in (_signal, sys.modules.get("signal", _signal)):
        for name in ("alarm", "setitimer", "sigtimedwait", "sigwait", "sigwaitinfo"):
            refuse(module, name, f"calls signal.{name}")
