"""Extends the clocks of `squall_shim`: squall must know which turns depend on the wall clock."""

from __future__ import annotations

import squall_shim.clocks
from squall_shim import scheduler

# A reading takes time, so that timestamps are distinct.
READING_NS = 500

has_read_wall_clock = False


def monotonic_ns() -> int:
    scheduler.spin()
    scheduler.now += READING_NS
    return scheduler.now


def time_ns() -> int:
    global has_read_wall_clock
    has_read_wall_clock = True
    return monotonic_ns() + scheduler.wall_offset


def install() -> None:
    vars(squall_shim.clocks).update(monotonic_ns=monotonic_ns, time_ns=time_ns)
    squall_shim.clocks.install()
