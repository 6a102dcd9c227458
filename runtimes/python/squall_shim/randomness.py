"""Derives `random`, `secrets`, `uuid` and the facts about the machine from the seed."""

from __future__ import annotations

import os
import random
import sys
import time
import types

from .arguments import replace_result
from .builtin import Builtin

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

CPU_COUNT = 4
# No real process has such a high id, so no signal can go astray.
FIRST_PID = 1 << 23
# The number of 100 ns intervals between the epochs of UUIDs and of Unix.
UUID_EPOCH = 0x01B21DD213814000

_source = random.Random(0)
_seed_generator = random.Random.seed
_pid = 0


def redraw(real: bytes, *_args: object) -> bytes:
    """Returns as many bytes as a real function has."""
    size = len(real)
    return _source.getrandbits(8 * size).to_bytes(size, "little") if size else b""


def _seed(self: random.Random, a: int | str | None = None, version: int = 2) -> None:
    _seed_generator(self, _source.getrandbits(128) if a is None else a, version)


def _affinity(real: Callable, *args: Any, **kwargs: Any) -> set[int]:
    real(*(0 if pid == _pid else pid for pid in args), **kwargs)
    return set(range(CPU_COUNT))


def _time_based_uuid() -> tuple[bytes, int]:
    ticks = time.time_ns() // 100 + UUID_EPOCH
    high = (ticks & 0xFFFFFFFF) << 32 | (ticks >> 32 & 0xFFFF) << 16 | 0x1000 | ticks >> 48
    low = (0x8000 | _source.getrandbits(14)) << 48 | _pid
    return (high << 64 | low).to_bytes(16, "big"), 0


def install() -> None:
    _seed.__name__, _seed.__qualname__ = _seed_generator.__name__, _seed_generator.__qualname__
    random.Random.seed = _seed  # type: ignore[assignment]
    for name in ("urandom", "getrandom"):
        replace_result(os, name, redraw)
    vars(random).update(seed=vars(random)["_inst"].seed, _urandom=os.urandom)

    replace_result(os, "getpid", lambda _real: _pid)
    replace_result(os, "cpu_count", lambda _real: CPU_COUNT)
    replace_result(os, "getloadavg", lambda _real: (0.0, 0.0, 0.0))
    if hasattr(os, "sched_getaffinity"):
        vars(os)["sched_getaffinity"] = Builtin(_affinity, os.sched_getaffinity)

    uuids = sys.modules["_uuid"] = types.ModuleType("_uuid")
    vars(uuids).update(
        generate_time_safe=_time_based_uuid,
        has_uuid_generate_time_safe=1,
        has_stable_extractable_node=1,
    )


def begin(seed: int) -> None:
    global _pid
    _source.seed(f"{seed} program")
    random.seed()
    _pid = _source.randrange(FIRST_PID, 2 * FIRST_PID)


def mix(seed: int) -> None:
    """Makes the following random bytes depend on `seed` too."""
    _source.seed(f"{seed} {_source.getrandbits(128)}")
