"""Logs how much of each file is durable. `sync_log.rs` describes the records."""

from __future__ import annotations

import fcntl
import io
import os
import posix  # a shim replaces some functions of `os`
import stat
import sys

from squall_hooks import wrap_file_functions
from squall_hooks.builtin import Builtin

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

# These can sync a file without calling any function that is hooked here.
NATIVE_MODULES = ("_sqlite3", "_dbm", "_gdbm", "mmap", "ctypes")
# The audit events for starting another program, which may sync a file that this one has written.
SPAWN_EVENTS = ("subprocess.Popen", "os.system", "os.posix_spawn")
# The commands of macOS: F_FULLFSYNC and F_BARRIERFSYNC.
SYNC_COMMANDS = (51, 85) if sys.platform == "darwin" else ()
DURABLE_WRITE_FLAGS = getattr(os, "RWF_DSYNC", 0) | getattr(os, "RWF_SYNC", 0)

_log = -1
_has_native_import = False
_has_files = False
_before_sync: Callable[[], None] | None = None


def record(kind: str, file: Any) -> None:
    global _has_files
    try:
        status = posix.stat(file.fileno() if hasattr(file, "fileno") else file)
    except (OSError, OverflowError, TypeError, ValueError):
        return  # the program's own call reports a bad argument
    if stat.S_ISREG(status.st_mode) or stat.S_ISDIR(status.st_mode):
        _has_files = True
        if _before_sync and kind == "sync":
            _before_sync()
        posix.write(_log, f"{kind} {status.st_ino} {status.st_size}\n".encode())


def record_checkpoint(data: str) -> None:
    lines = ["checkpoint 0 0\n"]
    pending = ["."]
    while pending:
        path = pending.pop()
        status = posix.lstat(f"{data}/{path}")
        lines.append(f"name {status.st_ino} 0 {path}\n")
        if stat.S_ISDIR(status.st_mode):
            pending += [f"{path}/{name}" for name in posix.listdir(f"{data}/{path}")]
    posix.write(_log, os.fsencode("".join(lines)))


def library_fsync(fd: int) -> None:
    """Runs as the body of the node library's `fsync`, and thus with the library's globals."""
    if sys._getframe(1).f_globals is not globals():
        sys.modules["squall_hooks.syncs"].record("sync", fd)


def hook_library() -> None:
    """Logs the program's calls of the library's `fsync`, which does nothing in virtual time."""
    library = getattr(sys.modules.get("squall"), "__dict__", {})
    if library.get("IS_VIRTUAL") and "fsync" in library:
        # The program may already have imported the function by name.
        library["fsync"].__code__ = library_fsync.__code__


def open_file(function: Callable, *args: Any, **kwargs: Any) -> Any:
    file = function(*args, **kwargs)
    flags = fcntl.fcntl(file, fcntl.F_GETFL)
    if not flags & (os.O_WRONLY | os.O_RDWR):
        return file

    # The node library leaves out its syncs in virtual time.
    caller = sys._getframe().f_back
    is_library = caller and caller.f_globals.get("__name__") == "squall"
    if is_library or flags & (os.O_SYNC | os.O_DSYNC):
        record("synchronous", file)
    elif any(name in sys.modules for name in NATIVE_MODULES):
        record("untracked", file)
    else:
        record("open", file)
        hook_library()

    # The buffers above a raw file look up its methods at every call.
    buffered = getattr(file, "buffer", file)
    raw = getattr(buffered, "raw", buffered)
    if isinstance(raw, io.FileIO):
        real = raw.truncate
        vars(raw)["truncate"] = Builtin(truncate_file, lambda _, *size: real(*size), raw)
    return file


def truncate_file(function: Callable, *args: Any, **kwargs: Any) -> Any:
    result = function(*args, **kwargs)
    record("open", args[0] if args else kwargs["path"])
    return result


def write_vector(function: Callable, *args: Any, **kwargs: Any) -> int:
    """A flag can make one write durable. The log can only call the whole file durable."""
    count = function(*args, **kwargs)
    if args[3:] and args[3] & DURABLE_WRITE_FLAGS:
        record("sync", args[0])
    return count


def watch_events(event: str, args: tuple[Any, ...]) -> None:
    global _has_native_import
    if _has_files and event in SPAWN_EVENTS:
        posix.write(_log, b"untracked-all 0 0\n")
    elif event == "import" and args[0] in NATIVE_MODULES:
        # In a hunt, the fork server imports `mmap` to record coverage.
        coverage = sys.modules.get("squall_coverage")
        if coverage and not hasattr(coverage, "mmap"):
            return
        _has_native_import = True
        posix.write(_log, b"untracked-all 0 0\n")


def sync_file(function: Callable, *args: Any, **kwargs: Any) -> None:
    # Under a shim, the library does sync its own files, which says nothing about the program.
    caller = sys._getframe().f_back
    if caller and caller.f_code.co_name in ("fsync", "sync_folder"):
        caller = caller.f_back
    is_library = caller and caller.f_globals.get("__name__") == "squall"

    # `record` would also accept a path, which the real function rejects.
    for fd in kwargs.values() if kwargs else args:
        if type(fd) is int or hasattr(fd, "fileno"):
            record("library-sync" if is_library else "sync", fd)
    function(*args, **kwargs)


def sync_all(function: Callable, *args: Any, **kwargs: Any) -> None:
    function(*args, **kwargs)
    posix.write(_log, b"untracked-all 0 0\n")


def control_file(function: Callable, *args: Any, **kwargs: Any) -> Any:
    if args[1:] and args[1] in SYNC_COMMANDS:
        record("sync", args[0])
    return function(*args, **kwargs)


def begin(log: str) -> None:
    """Opens the log. A fork server calls this again in each child."""
    global _log
    _log = posix.open(log, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
    if _has_native_import:
        posix.write(_log, b"untracked-all 0 0\n")
    elif "squall_coverage" in sys.modules:
        sys.modules.pop("mmap", None)  # so that the program's own import is noticed


def install(log: str) -> None:
    global _before_sync
    begin(log)

    # A power loss can interrupt a sync too.
    checkpoints = sys.modules.get("squall_hooks.checkpoints")
    if checkpoints and checkpoints.HAS_MARKS:
        _before_sync = checkpoints.checkpoint

    hooks: dict[str, Callable] = {"open": open_file, "fsync": sync_file, "sync": sync_all}
    hooks.update(fdatasync=sync_file, truncate=truncate_file, ftruncate=truncate_file)
    hooks["pwritev"] = write_vector
    wrap_file_functions(open_file, hooks)
    vars(fcntl)["fcntl"] = Builtin(control_file, fcntl.fcntl)
    sys.addaudithook(watch_events)
