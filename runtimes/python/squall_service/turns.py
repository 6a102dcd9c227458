"""Connects the scheduler to squall: the start of the program, and the end of each turn."""

from __future__ import annotations

import gc
import os
import posix
import sys

import squall_shim.channel
import squall_shim.clocks
import squall_shim.threads
from squall_shim import randomness, scheduler

from . import channel, clocks

TURNS_PER_COLLECTION = 2_000

_turns = 0


def install() -> None:
    vars(squall_shim.channel).update(end_turn=_end_turn, escape=_escape)
    _take_over_collections()


def start() -> str:
    """Reads the time and the seed, and returns the machine's host name."""
    values, host_name = channel.call(b"start %d" % posix.getpid())
    now_us, wall_offset_us, seed, stall_one_in, stall_max_ms = map(int, values)
    # A template's imports may have read the clock, which takes time.
    elapsed_ns = scheduler.now
    scheduler.begin(seed, stall_one_in, stall_max_ms)
    squall_shim.clocks.begin(now_us, wall_offset_us)
    scheduler.now += elapsed_ns
    randomness.begin(seed)
    squall_shim.threads.preempts = os.environ.get("SQUALL_SHIM", "").endswith(" 1")
    return host_name.decode()


def _end_turn(wake_us: int) -> tuple[int, int]:
    """Returns the monotonic clock and the wall clock's offset, in µs."""
    global _turns
    _turns += 1
    squall_shim.channel.lines_read = _turns

    # A finalizer can make a thread runnable, so the scheduler must look again before any wait.
    if _turns % TURNS_PER_COLLECTION == 0:
        _collect()
        return 0, scheduler.wall_offset // 1_000

    values, _ = channel.call(b"wait %d %d" % (wake_us, clocks.has_read_wall_clock))
    clocks.has_read_wall_clock = False
    if len(values) > 2:
        seed, stall_one_in, stall_max_ms = map(int, values[2:])
        scheduler.begin(seed, stall_one_in, stall_max_ms)
        randomness.mix(seed)
    return int(values[0]), int(values[1])


def _escape(reason: str) -> None:
    channel.escape(reason.removeprefix("it "))


def _take_over_collections() -> None:
    """Automatic collections follow the number of allocations, which differs between runs."""
    gc.set_threshold(0)
    vars(gc)["set_threshold"] = lambda *_thresholds: None
    scheduler.TURNS_PER_COLLECTION = sys.maxsize


def _collect() -> None:
    gc.collect()
    # The first survivors are mostly modules and classes, which later collections can skip.
    if _turns == TURNS_PER_COLLECTION:
        gc.freeze()
