"""Locks and threads that suspend through the scheduler."""

from __future__ import annotations

import _thread
import collections
import itertools
import os
import sys
import threading
from collections.abc import Callable
from types import FrameType

from . import scheduler
from .arguments import is_duration

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from typing import Any

# Calls, and the locks inside executors and loggers, are much more frequent than the program's own
# locks, and less likely to separate a check from its use.
RARITY = 20
LIBRARY_FOLDERS = (os.path.dirname(os.__file__), os.path.dirname(__file__), "<")
# The modules through which a program uses locks.
LOCK_WRAPPERS = ("threading", "queue")
# Whether `Thread` has the parameter `context`.
HAS_CONTEXT = sys.version_info >= (3, 14)
# Whether `join` converts its timeout even if the thread has ended.
CHECKS_TIMEOUT_FIRST = sys.version_info >= (3, 13)
# Whether Python copies a frame's variables before a profile function, and writes them back after.
COPIES_VARIABLES = sys.version_info < (3, 11)

preempts = False  # whether threads also switch after the program's own function calls
_start_real_thread = _real_start_function = _thread.start_new_thread
_allocate_real_lock = _thread.allocate_lock
_real_start, _real_join = threading.Thread.start, threading.Thread.join
_module: Any = threading  # for its private members
_hashes = itertools.count()


def _parse_waiting(*args: Any, **kwargs: Any) -> tuple[bool, float]:
    """Returns the arguments of `Lock.acquire`. A real lock that is free checks them."""
    _allocate_real_lock().acquire(*args, **kwargs)
    given = {**dict(zip(("blocking", "timeout"), args)), **kwargs}
    return bool(given.get("blocking", True)), float(given.get("timeout", -1))


class Lock:
    __slots__ = ("__weakref__", "_is_locked", "_waiters")

    def __init__(self) -> None:
        self._is_locked = False
        self._waiters: collections.deque[scheduler.Suspension] | None = None

    def acquire(self, *args: Any, **kwargs: Any) -> bool:
        blocking, timeout = _parse_waiting(*args, **kwargs) if args or kwargs else (True, -1.0)
        if len(_module._active) > 1:
            frame = sys._getframe(1)
            while frame.f_globals.get("__name__") in LOCK_WRAPPERS and frame.f_back:
                frame = frame.f_back
            scheduler.stall(1 if _is_of_program(frame) else RARITY)
            scheduler.spin()
        deadline = scheduler.now + timeout * 1e9
        while self._is_locked:
            if not blocking or (timeout >= 0 and scheduler.now >= deadline):
                return False
            suspension = scheduler.Suspension(scheduler.current)
            self._waiters = self._waiters or collections.deque()
            self._waiters.append(suspension)
            left = None if timeout < 0 else (deadline - scheduler.now) / 1e9
            scheduler.suspend(left, suspension)
        self._is_locked = True
        return True

    def release(self) -> None:
        if not self._is_locked:
            _allocate_real_lock().release()  # raises the error
        self._is_locked = False
        while self._waiters and not self._waiters.popleft().resume():
            pass

    def locked(self) -> bool:
        return self._is_locked

    def __exit__(self, *_: object) -> None:
        self.release()

    __enter__ = acquire
    _at_fork_reinit = __init__


# The threads that have not ended, each with the threads that wait for it.
_joiners: dict[threading.Thread, list[scheduler.Suspension]] = {}


def _start(thread: Any) -> None:
    if not thread._initialized or thread._started.is_set():
        _real_start(thread)  # raises the error
    if (
        HAS_CONTEXT
        and thread._context is None
        and getattr(sys.flags, "thread_inherit_context", False)
    ):
        thread._context = _module._contextvars.copy_context()
    order_futures()
    gate = scheduler.new_gate()
    thread._ident = _start_real_thread(_run, (thread, gate))
    _module._active[thread._ident], _joiners[thread] = thread, []
    thread._started._flag = True
    scheduler.Suspension(gate).resume()
    if preempts:
        sys.setprofile(_preempt)
    scheduler.suspend(0)


def _run(thread: Any, gate: _thread.LockType) -> None:
    gate.acquire()
    try:
        sys.setprofile(_preempt if preempts else None)
        if HAS_CONTEXT and thread._context is not None:
            thread._context.run(thread.run)
        else:
            thread.run()
    except BaseException:  # noqa: BLE001
        thread._invoke_excepthook(thread)
    finally:
        sys.setprofile(None)
        del _module._active[thread._ident]
        _finish(thread)
        hand_over()


def hand_over() -> None:
    """Lets the next thread run, as this one ends. `squall_service` replaces this."""
    scheduler.choose_next().release()


def _finish(thread: threading.Thread) -> None:
    for joiner in _joiners.pop(thread, ()):
        joiner.resume()


def _preempt(frame: FrameType, event: str, _: object) -> None:
    """CPython may switch threads when a function starts, and when a built-in one returns."""
    if event in ("call", "c_return") and _is_of_program(frame) and len(_module._active) > 1:
        scheduler.stall(RARITY)
        # Writing back an old copy would undo other threads' assignments to `nonlocal` variables.
        if COPIES_VARIABLES:
            _ = frame.f_locals


def return_from_builtin(caller: FrameType) -> None:
    """Lets threads switch after a replaced function, as they did after the built-in one."""
    if sys.getprofile() is _preempt:
        sys.setprofile(None)
        try:
            _preempt(caller, "c_return", None)
        finally:
            sys.setprofile(_preempt)


def call_without_switches(function: Callable, *args: Any) -> None:
    """Calls a hook that must not be preempted, although its file counts as the program's."""
    profile = sys.getprofile()
    sys.setprofile(None)
    try:
        function(*args)
    finally:
        sys.setprofile(profile)


def _is_of_program(frame: FrameType) -> bool:
    return not frame.f_code.co_filename.startswith(LIBRARY_FOLDERS)


def _join(thread: Any, timeout: float | None = None) -> None:
    is_joinable = thread._initialized and thread._started.is_set()
    if not is_joinable or thread is threading.current_thread():
        _real_join(thread, timeout)  # raises the error
    is_checked = thread in _joiners or CHECKS_TIMEOUT_FIRST
    if timeout is not None and not is_duration(max(timeout, 0)) and is_checked:
        _allocate_real_lock().acquire(True, timeout)  # raises the error
    scheduler.spin()
    if thread in _joiners:
        suspension = scheduler.Suspension(scheduler.current)
        _joiners[thread].append(suspension)
        scheduler.suspend(None if timeout is None else float(max(timeout, 0)), suspension)


def _is_alive(thread: threading.Thread) -> bool:
    scheduler.spin()
    return thread in _joiners


def _shutdown() -> None:
    """Runs when the main thread ends, and waits for the other threads that are not daemons."""
    for call in reversed(getattr(threading, "_threading_atexits", [])):
        call()
    _finish(threading.main_thread())
    while others := [thread for thread in _joiners if not thread.daemon]:
        others[0].join()


def _start_function(*args: Any, **kwargs: Any) -> int | None:
    kinds: Any = (Callable, tuple, dict)
    if kwargs or len(args) not in (2, 3) or not all(map(isinstance, args, kinds)):
        _real_start_function(*args, **kwargs)  # raises the error

    thread = threading.Thread(None, args[0], None, *args[1:], daemon=True)
    thread.start()
    return thread.ident


def _sequential_hash(self: object) -> int:
    fields = self.__dict__
    return fields.get("_squall_hash") or fields.setdefault("_squall_hash", next(_hashes) + 1)


def order_futures() -> None:
    """Makes the order of a set of futures or tasks independent of their addresses."""
    for name in ("asyncio.futures", "concurrent.futures._base"):
        if name in sys.modules:
            sys.modules[name].Future.__hash__ = _sequential_hash
    if "concurrent.futures._base" in sys.modules:
        vars(sys.modules["concurrent.futures._base"])["id"] = hash  # the order of their locks


def install() -> None:
    # Without their C modules, `queue` and `asyncio` use classes that are written in Python.
    modules: Any = sys.modules
    modules["_queue"] = modules["_asyncio"] = None
    _module.Lock = _module._allocate_lock = Lock
    _module._CRLock, _module._shutdown = None, _shutdown
    _module.Thread.start, _module.Thread.join, _module.Thread.is_alive = _start, _join, _is_alive
    _module.Thread.__hash__ = _sequential_hash
    vars(_thread).update(start_new_thread=_start_function, start_new=_start_function)
    _joiners[threading.main_thread()] = []
