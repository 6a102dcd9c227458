"""Stops a program that needs something a browser lacks, and says what to do instead."""

from __future__ import annotations

import pkgutil
import time
from collections.abc import Callable
from typing import NoReturn

from . import process

USE_TIMERS = "Handle one message at a time, with node.after() or node.every() for later work"
# Each feature, its alternative, and its entry points. Importing their modules is harmless.
FEATURES = [
    ("threads", USE_TIMERS, "threading.Thread.start _thread.start_new_thread"),
    ("waiting for a thread", USE_TIMERS, "threading.Condition.wait"),
    ("asyncio", USE_TIMERS, "asyncio.run asyncio.Runner.run asyncio.BaseEventLoop.__init__"),
    ("asyncio", USE_TIMERS, "asyncio.get_event_loop asyncio.new_event_loop asyncio.sleep"),
    ("signals", USE_TIMERS, "signal.alarm signal.setitimer signal.pause signal.raise_signal"),
    ("signals", "End the program with sys.exit()", "os.kill os.abort"),
    ("select", "Use `for line in sys.stdin`", "select.select select.poll"),
    ("select", "Use `for line in sys.stdin`", "selectors.DefaultSelector"),
    ("sockets", "Send messages through squall", "socket.socket.__init__ socket.getaddrinfo"),
    ("child processes", "Do the work in the node", "subprocess.Popen.__init__ os.system os.fork"),
    ("child processes", "Do the work in the node", "os.execv os.execve os.posix_spawn"),
    ("hard links", "Use os.replace()", "os.link"),
    ("the debugger", "Print to stderr", "sys.breakpointhook"),
]
# Natively, sleeps of this length make requests time out, and the lessons' hints explain that.
LONG_SLEEP_SECONDS = 0.1


def install() -> None:
    for feature, advice, paths in FEATURES:
        for path in paths.split():
            owner, _, name = path.rpartition(".")
            setattr(pkgutil.resolve_name(owner), name, refusal(feature, advice))
    vars(time)["sleep"] = sleep


def refuse(feature: str, advice: str, status: int | str = 1) -> NoReturn:
    """Kills the program. If it could catch an exception, it might get a wrong verdict."""
    process.kill(
        status,
        f"NotSupportedError: the browser does not support {feature}. "
        f"{advice}, or continue with an installed squall.",
    )


def refusal(feature: str, advice: str) -> Callable[..., NoReturn]:
    return lambda *_args, **_kwargs: refuse(feature, advice)


def sleep(seconds: float) -> None:
    if seconds <= 0:
        return

    status: int | str = 1
    if seconds >= LONG_SLEEP_SECONDS:
        # A program that sleeps before its first read fails by not responding to `init`.
        status = "timed out" if process.current.kernel.hasRead else "waiting"
    refuse("time.sleep()", USE_TIMERS, status)
