"""Hides the real process and machine, and delivers the signals that a program sends to itself."""

from __future__ import annotations

import _signal  # type: ignore[import-not-found]
import errno
import os
import posix
import sys
from _signal import raise_signal, set_wakeup_fd  # type: ignore[import-not-found]

from squall_shim import randomness
from squall_shim.arguments import replace_result
from squall_shim.builtin import Builtin

from . import addresses, channel, pipes, threads
from .descriptors import kinds

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from typing import Any

PARENT_PID = 1

_wakeup_descriptor = -1


def _set_wakeup_fd(*args: Any, **kwargs: Any) -> int:
    global _wakeup_descriptor
    # The real function checks the thread and the arguments, but knows no simulated socket.
    set_wakeup_fd(*(-1 if type(it) is int and it in kinds else it for it in args), **kwargs)
    set_wakeup_fd(-1)
    previous, _wakeup_descriptor = _wakeup_descriptor, args[0]
    return previous


def _raise_signal(*args: Any, **kwargs: Any) -> None:
    number = args[0] if len(args) == 1 and not kwargs and isinstance(args[0], int) else 0
    if 0 < number < _signal.NSIG and callable(_signal.getsignal(number)):
        # Python would run the handler in the main thread, which the scheduler has suspended.
        if threads.get_ident() != threads.MAIN_IDENT:
            channel.escape("sends a signal to itself from a thread")
        if _wakeup_descriptor != -1:
            pipes.write(_wakeup_descriptor, bytes([number]))
    raise_signal(*args, **kwargs)


def _kill(*args: Any, **kwargs: Any) -> None:
    if kwargs or len(args) != 2 or not all(hasattr(it, "__index__") for it in args):
        posix.kill(*args, **kwargs)  # raises the error

    pid, number = args
    if pid == os.getpid():
        if number:
            _raise_signal(number)
    elif pid >= randomness.FIRST_PID:
        # A file may have kept the id of an earlier incarnation.
        raise channel.error(errno.ESRCH)
    else:
        channel.escape("sends a signal to another process")


def install() -> None:
    system, _, *rest = os.uname()
    replace_result(os, "uname", lambda it: type(it)((system, addresses.get_host_name(), *rest)))
    replace_result(os, "getppid", lambda _real: PARENT_PID)
    vars(os)["kill"] = Builtin(_kill)

    # `signal` copies the functions of `_signal` when it is imported.
    for module in (_signal, sys.modules.get("signal", _signal)):
        vars(module).update(set_wakeup_fd=_set_wakeup_fd, raise_signal=_raise_signal)
        vars(module)["pause"] = lambda: sys.modules["threading"].Event().wait()
