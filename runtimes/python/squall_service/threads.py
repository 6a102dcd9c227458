"""Extends the threads of `squall_shim`, so that none runs or blocks behind the scheduler's back."""

from __future__ import annotations

import _thread
import atexit
import functools
import itertools
import os
import sys
import threading
import types
from _thread import start_new_thread

from squall_shim import scheduler, threads
from squall_shim.arguments import replace_result

from . import channel

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

MAIN_IDENT = 1
# A longer wait may be a circular import, which only the real lock can resolve.
IMPORT_WAIT_MAX_NS = 10 * 10**9

_real: Any = _thread  # for its private members
_module: Any = threading
_next_idents = itertools.count(MAIN_IDENT + 1)
# By the gate of each thread. Real identifiers are addresses.
_idents = {scheduler.current: MAIN_IDENT}
# By gate, a function that blocks until the real thread has ended.
_joins: dict[_thread.LockType, Callable[[], object]] = {}


def get_ident() -> int:
    return _idents[scheduler.current]


def has_several() -> bool:
    return len(_idents) > 1


def unprofiled(function: Callable) -> Callable:
    """Pauses the profile function that preempts threads. It only slows down the shim's own code."""

    def call(*args: Any, **kwargs: Any) -> Any:
        if sys.getprofile() is not threads._preempt:
            return function(*args, **kwargs)
        sys.setprofile(None)
        try:
            return function(*args, **kwargs)
        finally:
            sys.setprofile(threads._preempt)

    return call


def _start_real_thread(run: Callable, args: tuple[threading.Thread, _thread.LockType]) -> int:
    gate = args[1]
    ident = _idents[gate] = next(_next_idents)
    if ident == MAIN_IDENT + 1:
        channel.call(b"threads")

    def run_with_sentinel() -> None:
        sentinel = _real._set_sentinel()
        sentinel.acquire()
        _joins[gate] = sentinel.acquire
        run(*args)

    if sys.version_info >= (3, 13):
        _joins[gate] = _real.start_joinable_thread(functools.partial(run, *args)).join
    else:
        start_new_thread(run_with_sentinel, ())
    return ident


def _hand_over() -> None:
    """An ending thread frees its variables, which can close sockets. No other may run meanwhile."""
    start_new_thread(_continue_after, (scheduler.current,))


def _continue_after(gate: _thread.LockType) -> None:
    _joins.pop(gate)()
    following = scheduler.choose_next()
    del _idents[gate]
    following.release()


def _replace_low_level_locks() -> None:
    """A real lock blocks every thread if its owner is suspended. `importlib` keeps its own."""
    copy = sys.modules["_thread"] = types.ModuleType("_thread")
    vars(copy).update(vars(_thread))
    vars(copy).update(allocate_lock=threads.Lock, allocate=threads.Lock, RLock=_module._PyRLock)
    for name in ("get_ident", "get_native_id"):
        replace_result(copy, name, lambda _real: get_ident())
    if hasattr(copy, "start_joinable_thread"):
        vars(copy)["start_joinable_thread"] = lambda *_args, **_kwargs: channel.escape(
            "calls _thread.start_joinable_thread"
        )
    vars(functools)["RLock"] = _module._PyRLock


def _guard_import_locks() -> None:
    """Lets a thread finish an import, in which it has blocked, before another one waits for it."""
    lock_class = sys.modules["_frozen_importlib"]._ModuleLock
    real_acquire = lock_class.acquire

    def acquire(lock: Any) -> bool:
        deadline = scheduler.now + IMPORT_WAIT_MAX_NS
        while lock.owner not in (None, _thread.get_ident()):
            if scheduler.now > deadline:
                channel.escape(f"waits for another thread to import {lock.name}")
            scheduler.suspend(0.001)
        return real_acquire(lock)

    lock_class.acquire = acquire


def _prepare_for_shutdown() -> None:
    """Runs after the program's exit handlers. From then on, no other thread can continue."""
    sys.setprofile(None)
    scheduler.stop_stalling()

    # Python clears the variables of the listed modules, but finalizers still use the shim's.
    for name in list(sys.modules):
        if name.startswith(("squall_service", "squall_shim")):
            del sys.modules[name]


def install() -> None:
    vars(threads).update(_start_real_thread=_start_real_thread, hand_over=_hand_over)
    vars(threads)["LIBRARY_FOLDERS"] += (os.path.dirname(__file__),)
    # `identities` orders futures and threads, like all other objects.
    vars(threads)["order_futures"] = lambda: None

    main = _module._active.pop(_thread.get_ident())
    main._ident = main._native_id = MAIN_IDENT
    _module._active[MAIN_IDENT] = main
    _module.get_ident = _module.get_native_id = get_ident
    _replace_low_level_locks()
    _guard_import_locks()

    atexit.register(_prepare_for_shutdown)
