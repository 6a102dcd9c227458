"""Replaces the clocks of `time` and `datetime`, and `time.sleep`."""

from __future__ import annotations

import os
import sys
import threading
import time

from . import channel, dates, scheduler
from .arguments import is_duration, replace_result
from .builtin import Builtin

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

# The number of readings before `init` that leave the clock as it is. A fork server imports some
# modules in advance, so its children make fewer readings than a new process does.
FREE_READINGS = 100

# Linux has coarse and international variants of the wall clock. A Python that was built for an old
# macOS has no clock ids.
WALL_CLOCKS = (getattr(time, "CLOCK_REALTIME", 0), *((5, 11) if sys.platform == "linux" else ()))

_free_readings = 0
_real_sleep = time.sleep


def monotonic_ns() -> int:
    """Readings take time, as on a real machine, so that timestamps are distinct."""
    global _free_readings
    if _free_readings and not channel.lines_read:
        _free_readings -= 1
        return scheduler.now
    scheduler.spin()
    scheduler.now += 250 + int(scheduler.choices.random() * 500)
    return scheduler.now


def time_ns() -> int:
    return monotonic_ns() + scheduler.wall_offset


def clock_gettime_ns(clock: int) -> int:
    return time_ns() if clock in WALL_CLOCKS else monotonic_ns()


def sleep(*args: Any, **kwargs: Any) -> None:
    if kwargs or len(args) != 1 or not is_duration(args[0]):
        _real_sleep(*args, **kwargs)  # raises the error

    seconds = float(args[0])
    if seconds == 0:
        scheduler.spin(scheduler.YIELD_SPINS)
    scheduler.suspend(seconds)


def _replace_clock(name: str, clock: Callable[..., int]) -> None:
    replace_result(time, name, lambda _real, *args: clock(*args) / 1e9)
    replace_result(time, name + "_ns", lambda _real, *args: clock(*args))


def _process_times(_real: os.times_result) -> os.times_result:
    seconds = monotonic_ns() / 1e9
    return os.times_result((seconds, 0.0, 0.0, 0.0, seconds))


def install() -> None:
    _replace_clock("time", time_ns)
    _replace_clock("clock_gettime", clock_gettime_ns)
    for name in ("monotonic", "perf_counter", "process_time", "thread_time"):
        _replace_clock(name, monotonic_ns)
    replace_result(os, "times", _process_times)
    vars(time)["sleep"] = Builtin(sleep)
    vars(threading)["_time"] = time.monotonic
    dates.install()


def begin(monotonic_us: int, wall_offset_us: int) -> None:
    global _free_readings
    # Nodes that seed a generator with the time must not all get the same numbers.
    scheduler.now = monotonic_us * 1_000 + scheduler.choices.randrange(20_000)
    scheduler.wall_offset, _free_readings = wall_offset_us * 1_000, FREE_READINGS
