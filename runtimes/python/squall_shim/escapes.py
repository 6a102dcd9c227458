"""Detects the operations that reach outside the simulation, before they take effect."""

from __future__ import annotations

import _posixsubprocess
import _thread
import os
import select
import signal
import sys

from . import channel

SOCKET = "it opens a socket"
SUBPROCESS = "it starts a subprocess"
# By the name of the audit event.
REASONS = {
    "socket.bind": SOCKET,
    "socket.connect": SOCKET,
    "socket.sendto": SOCKET,
    "socket.sendmsg": SOCKET,
    "socket.getaddrinfo": SOCKET,
    "socket.gethostbyaddr": SOCKET,
    "socket.getnameinfo": SOCKET,
    "socket.gethostbyname": SOCKET,
    "subprocess.Popen": SUBPROCESS,
    "os.system": SUBPROCESS,
    "os.exec": SUBPROCESS,
    "os.fork": SUBPROCESS,
    "os.forkpty": SUBPROCESS,
    "os.posix_spawn": SUBPROCESS,
}
# Packages with an event loop or threads in native code.
NATIVE_LOOPS = ("uvloop", "gevent", "eventlet", "trio", "zmq", "grpc")
RANDOM_DEVICES = ("/dev/random", "/dev/urandom")

allows_fork = False  # set by a fork server


def is_exempt() -> bool:
    """Returns whether the caller may use sockets and processes. `debugger.py` replaces this."""
    return False


def _audit(event: str, args: tuple) -> None:
    if event in REASONS and not allows_fork and not is_exempt():
        channel.escape(REASONS[event])
    elif event == "import" and str(args[0]).rpartition(".")[0] in NATIVE_LOOPS:
        channel.escape(f"it uses {args[0].rpartition('.')[0]}")
    elif event == "open" and args[0] in RANDOM_DEVICES:
        channel.escape(f"it reads {args[0]}")


def _refuse(module: object, name: str, reason: str) -> None:
    if hasattr(module, name):
        setattr(module, name, lambda *_args, **_kwargs: channel.escape(reason))


def install() -> None:
    sys.addaudithook(_audit)
    _refuse(_posixsubprocess, "fork_exec", SUBPROCESS)
    for name in ("poll", "epoll", "kqueue"):
        _refuse(select, name, f"it waits with select.{name}")
    for name in ("alarm", "setitimer"):
        _refuse(signal, name, f"it sets a timer with signal.{name}")
    for name in ("sigtimedwait", "sigwait", "sigwaitinfo"):
        _refuse(signal, name, f"it waits with signal.{name}")
    _refuse(os, "timerfd_create", "it sets a timer with os.timerfd_create")
    _refuse(_thread, "start_joinable_thread", "it calls _thread.start_joinable_thread")
    signal.pause = lambda: sys.modules["threading"].Event().wait()
