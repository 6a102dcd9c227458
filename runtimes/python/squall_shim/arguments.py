"""Lets the real functions check the arguments of their replacements."""

from __future__ import annotations

from _thread import TIMEOUT_MAX, allocate_lock

from .builtin import Builtin

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any


def replace_result(module: object, name: str, compute: Callable) -> None:
    """Replaces a function without effects, if this platform has it.

    The real one runs first. `compute` gets its result, and then the positional arguments.
    """
    real = getattr(module, name, None)
    if real is None:
        return

    def call(*args: Any, **kwargs: Any) -> Any:
        return compute(real(*args, **kwargs), *args)

    call.__name__ = call.__qualname__ = name
    setattr(module, name, Builtin(call))


def is_duration(value: Any) -> bool:
    """Returns whether the built-in functions accept `value` as a number of seconds to wait."""
    if type(value) in (float, int):
        return 0 <= value <= TIMEOUT_MAX
    try:
        # A free lock converts its timeout as they all do, and does not wait.
        return allocate_lock().acquire(True, value) and float(value) >= 0
    except (OverflowError, TypeError, ValueError):
        return False
