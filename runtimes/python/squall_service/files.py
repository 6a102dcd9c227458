"""Reports the changes and the syncs that the functions of `os` and `fcntl` make."""

from __future__ import annotations

import errno
import fcntl
import os
import posix
import stat
import sys
from fcntl import fcntl as real_fcntl
from posix import fsync as real_fsync

from squall_shim import scheduler
from squall_shim.builtin import Builtin
from squall_shim.threads import RARITY

from . import channel, descriptors, threads

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

CHANGING_FLAGS = os.O_WRONLY | os.O_RDWR | os.O_CREAT | os.O_TRUNC
DURABLE_FLAGS = os.O_SYNC | os.O_DSYNC
# The commands of macOS: F_FULLFSYNC and F_BARRIERFSYNC.
SYNC_COMMANDS = (51, 85) if sys.platform == "darwin" else ()
LAST_STANDARD_STREAM = 2
OPEN_PARAMETERS = ("path", "flags", "mode", "dir_fd")
# A program expects these to be pipes, which opening cannot truncate.
LOGS = (b"/dev/stdout", b"/dev/stderr")
# The number by which `sync` names every file.
ALL_FILES = 0

# The path that each descriptor of `os.open` had, for the parameter `dir_fd`.
_paths: dict[int, bytes] = {}


class Target:
    """An open regular file, whose writes are reported."""

    __slots__ = ("descriptor", "inode", "is_appending", "is_durable")

    def __init__(self, descriptor: int, inode: int) -> None:
        flags = real_fcntl(descriptor, fcntl.F_GETFL)
        self.descriptor = descriptor
        self.inode = inode
        self.is_appending = bool(flags & os.O_APPEND)
        self.is_durable = bool(flags & DURABLE_FLAGS)

    @threads.unprofiled
    def write(self, write: Callable[..., int], *args: Any, offset: int | None = None) -> int:
        """Never suspends the thread, since a buffered file holds a real lock meanwhile."""
        channel.call(b"write %d" % self.inode)
        count = write(*args)

        if offset is None:
            offset = posix.lseek(self.descriptor, 0, os.SEEK_CUR) - count
        elif self.is_appending:
            offset = -1  # Linux ignores the offset, but macOS does not
        _stamp(self.descriptor)
        channel.call(b"written %d %d %d %d" % (self.inode, count, offset, self.is_durable))
        return count

    def resize(self, resize: Callable, *args: Any) -> Any:
        channel.call(b"write %d" % self.inode)
        result = resize(*args)
        _stamp(self.descriptor)
        channel.call(b"written %d 0 -1 0" % self.inode)
        return result


def target(descriptor: Any) -> Target | None:
    """Returns `None` for an invalid descriptor too, which the real function then reports."""
    try:
        status = posix.fstat(descriptor)
    except (OSError, OverflowError, TypeError):
        return None
    if descriptor <= LAST_STANDARD_STREAM:
        return None
    return Target(descriptor, status.st_ino) if stat.S_ISREG(status.st_mode) else None


def open_descriptor(path: Any, flags: int, mode: int = 0o777, *, dir_fd: int | None = None) -> int:
    absolute = _absolute(path, dir_fd)
    if absolute in LOGS:
        flags = flags & ~os.O_TRUNC | os.O_APPEND

    if not flags & CHANGING_FLAGS:
        descriptor = posix.open(path, flags, mode, dir_fd=dir_fd)
    else:
        _announce(absolute, path)
        descriptor = posix.open(path, flags, mode, dir_fd=dir_fd)
        status = posix.fstat(descriptor)
        if (
            flags & (os.O_CREAT | os.O_TRUNC)
            and stat.S_ISREG(status.st_mode)
            and not status.st_size
        ):
            _stamp(descriptor)
        channel.call(b"changed", absolute)
    _paths[descriptor] = absolute
    return descriptor


def _open(function: Callable, *args: Any, **kwargs: Any) -> int:
    given = _by_name(("path", "flags", "mode"), args, kwargs)
    is_known = len(given) == len(args) + len(kwargs) and set(given) <= set(OPEN_PARAMETERS)
    is_valid = is_known and isinstance(given.get("flags"), int)
    if not is_valid or _locate(given.get("path"), given.get("dir_fd")) is None:
        return function(*args, **kwargs)
    return open_descriptor(**given)


def _change(names: tuple[str, ...], function: Callable, *args: Any, **kwargs: Any) -> None:
    """`names` are the leading parameters. The function changes the path in the last one."""
    path = _by_name(names, args, kwargs).get(names[-1])
    absolute = _locate(path, kwargs.get("dst_dir_fd", kwargs.get("dir_fd")))
    if absolute is None:
        return function(*args, **kwargs)

    _announce(absolute, path)
    function(*args, **kwargs)
    channel.call(b"changed", absolute)
    return None


def _rename(function: Callable, *args: Any, **kwargs: Any) -> None:
    given = _by_name(("src", "dst"), args, kwargs)
    old = _locate(given.get("src"), kwargs.get("src_dir_fd"))
    new = _locate(given.get("dst"), kwargs.get("dst_dir_fd"))
    if old is None or new is None:
        return function(*args, **kwargs)

    _announce(old, given["src"])
    _announce(new, given["dst"])
    function(*args, **kwargs)
    channel.call(b"renamed", old + b"\0" + new)
    return None


def _truncate(function: Callable, *args: Any, **kwargs: Any) -> None:
    path = _by_name(("path",), args, kwargs).get("path")
    if file := target(path):
        file.resize(lambda: function(*args, **kwargs))
    else:
        _change(("path",), function, *args, **kwargs)
        _stamp(path)


def _resize(function: Callable, *args: Any, **kwargs: Any) -> None:
    if args and not kwargs and (file := target(args[0])):
        file.resize(function, *args)
    else:
        function(*args, **kwargs)


def _write(function: Callable, *args: Any, **kwargs: Any) -> int:
    if args and not kwargs and (file := target(args[0])):
        return file.write(function, *args)
    return function(*args, **kwargs)


def _write_at(function: Callable, *args: Any, **kwargs: Any) -> int:
    if len(args) == 4 and isinstance(args[3], int) and args[3] and function.__name__ == "pwritev":
        channel.escape("calls os.pwritev with flags")
    if len(args) > 2 and not kwargs and (file := target(args[0])):
        return file.write(function, *args, offset=args[2])
    return function(*args, **kwargs)


def _sync_file(function: Callable, *args: Any, **kwargs: Any) -> None:
    given = _by_name(("fd",), args, kwargs)
    file = given.get("fd") if len(args) + len(kwargs) == 1 else None
    descriptor = file.fileno() if hasattr(file, "fileno") else file  # type: ignore[union-attr]
    if isinstance(descriptor, int) and descriptor in descriptors.kinds:
        raise channel.error(errno.EINVAL)

    try:
        status = posix.fstat(descriptor)  # type: ignore[arg-type]
    except (OSError, OverflowError, TypeError):
        return function(*args, **kwargs)  # raises the error
    return _sync(status.st_ino)


def _sync_all(function: Callable, *args: Any, **kwargs: Any) -> None:
    if args or kwargs:
        function(*args, **kwargs)  # raises the error
    _sync(ALL_FILES)


@threads.unprofiled
def _sync(inode: int) -> None:
    if threads.has_several():
        scheduler.stall(RARITY)
    is_repeated = False
    while delay_us := int(channel.call(b"sync %d %d" % (inode, is_repeated))[0][0]):
        scheduler.suspend(delay_us / 1e6)
        is_repeated = True


def _control(*args: Any, **kwargs: Any) -> Any:
    if len(args) > 1 and args[1] in SYNC_COMMANDS:
        _sync_file(real_fsync, args[0])
        return 0
    return real_fcntl(*args, **kwargs)


def _lock(function: Callable, *args: Any, **kwargs: Any) -> None:
    """Waiting for a real lock would block the thread that holds it, too."""
    if kwargs or len(args) != 2 or args[1] not in (fcntl.LOCK_SH, fcntl.LOCK_EX):
        return function(*args, **kwargs)
    while True:
        try:
            return function(args[0], args[1] | fcntl.LOCK_NB)
        except BlockingIOError:
            scheduler.suspend(0.001)


class _Entries:
    """The result of `os.scandir`, in an order that does not depend on the file system."""

    def __init__(self, entries: Any) -> None:
        with entries:
            self._rest = iter(sorted(entries, key=lambda entry: entry.name))

    def __iter__(self) -> Any:
        return self

    def __next__(self) -> os.DirEntry:
        return next(self._rest)

    def close(self, *_: object) -> None:
        self._rest = iter(())

    __enter__ = __iter__
    __exit__ = close


def _in_order(order: Callable, function: Callable, *args: Any, **kwargs: Any) -> Any:
    return order(function(*args, **kwargs))


def _announce(absolute: bytes, path: Any) -> None:
    try:
        channel.call(b"change", absolute)
    except OSError as error:
        error.filename = os.fspath(path)
        raise


def _by_name(names: tuple[str, ...], args: tuple, kwargs: dict[str, Any]) -> dict[str, Any]:
    return {**dict(zip(names, args)), **kwargs}


def _locate(path: Any, dir_fd: Any) -> bytes | None:
    """Returns `None` for arguments that the real function rejects."""
    try:
        encoded = os.fsencode(path)
        is_below_descriptor = dir_fd is not None and not encoded.startswith(b"/")
        if is_below_descriptor and not stat.S_ISDIR(posix.fstat(dir_fd).st_mode):
            return None
    except (OSError, OverflowError, TypeError, ValueError):
        return None
    return _absolute(encoded, dir_fd) if encoded and b"\0" not in encoded else None


def _absolute(path: Any, dir_fd: int | None) -> bytes:
    encoded = os.fsencode(path)
    if encoded.startswith(b"/"):
        return encoded
    if dir_fd is None:
        return posix.getcwdb() + b"/" + encoded
    if dir_fd not in _paths:
        channel.escape("uses a directory's descriptor that os.open did not return")
    return _paths[dir_fd] + b"/" + encoded


def _stamp(file: Any) -> None:
    """Gives a changed file the virtual time, since programs compare it with their clock."""
    now = scheduler.now + scheduler.wall_offset
    try:
        posix.utime(file, ns=(now, now))
    except PermissionError:
        pass  # another user owns it, so it is not in the data directory


def replace(name: str, replacement: Callable) -> None:
    """Replaces a function of `os`, also in the sets that list its optional parameters."""
    for group in (os.supports_dir_fd, os.supports_fd, os.supports_follow_symlinks):
        if getattr(os, name) in group:
            group.add(replacement)
    vars(os)[name] = replacement


def install() -> None:
    hooks: dict[Callable, tuple[str, ...]] = {
        _open: ("open",),
        Builtin(_change, ("path",)): ("mkdir", "remove", "rmdir", "unlink"),
        Builtin(_change, ("src", "dst")): ("link", "symlink"),
        _rename: ("rename", "replace"),
        _truncate: ("truncate",),
        _resize: ("ftruncate", "posix_fallocate"),
        _write: ("write", "writev"),
        _write_at: ("pwrite", "pwritev"),
        _sync_file: ("fsync", "fdatasync"),
        _sync_all: ("sync",),
    }
    for hook, names in hooks.items():
        for name in names:
            if hasattr(os, name):
                replace(name, Builtin(hook, getattr(os, name)))

    for name, order in (("listdir", sorted), ("scandir", _Entries)):
        replace(name, Builtin(_in_order, order, getattr(os, name)))
    # An unreported sync would cause a false alarm.
    for name in ("fsync", "fdatasync", "sync"):
        if hasattr(os, name):
            vars(posix)[name] = getattr(os, name)
    vars(fcntl).update(fcntl=Builtin(_control), flock=Builtin(_lock, fcntl.flock))
