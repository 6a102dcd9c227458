"""Observes the program's messages and log, and writes the events before each turn ends."""

from __future__ import annotations

import atexit
import collections
import functools
import os
import sys
from types import MappingProxyType

from . import files, frames, heap, output, parses, stack, tracer
from .values import cut

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

STDOUT = 1
STDERR = 2
# The descriptors whose lines are not messages.
LOGS = {STDERR}
# The sweep compares one entry for each turn, and one for this many statements.
STATEMENTS_PER_SWEPT_ENTRY = 8


class Layer:
    """Splits the data that enters a text stream, its buffer or its descriptor into lines.

    A line is reported in the first layer that it enters, so that it belongs to the statement that
    writes it, and not to the one that flushes it.
    """

    def __init__(self, descriptor: int, lower: Layer | None = None) -> None:
        self._descriptor = descriptor
        self._lower = lower
        self._partial = bytearray()
        self._reported: collections.deque[bytes] = collections.deque()

    def observe(self, data: Any) -> None:
        if issubclass(type(data), str):
            data = str.encode(data, "utf-8", "backslashreplace")
        elif type(data) not in (bytes, bytearray, memoryview):
            return  # the write fails

        *ends, rest = bytes(data).split(b"\n")
        for end in ends:
            self._partial += end
            self._take_line()
            self._partial.clear()
        self._partial += rest

        # Another statement may write the newline after a message.
        if self._descriptor not in LOGS and rest.endswith(b"}") and self._take_line():
            self._partial.clear()

    def _take_line(self) -> bool:
        line = bytes(self._partial).rstrip()
        if line in self._reported:
            self._reported.remove(line)
        elif not line or not self._report(line):
            return False

        if self._lower:
            self._lower._reported.append(line)
        return True

    def _report(self, line: bytes) -> bool:
        text = line.decode(errors="replace")
        if self._descriptor in LOGS:
            output.emit(("print", tracer.current_cause(sys._getframe(1)), cut(text)))
            return True

        try:
            message, end = parses.scan(text, len(text) - len(text.lstrip()))
        except (StopIteration, ValueError):
            return False
        if end < len(text):
            return False
        if type(message) is dict:
            tracer.report_send(sys._getframe(1), message.get("dest"), message.get("body"))
        return True


class Tap(dict):
    """Replaces a stream's `write` with another built-in method.

    The shim may switch threads after each call of a built-in, so a Python function would change
    the schedule. The built-in `get` of a mapping proxy forwards to the `get` of this class.
    """

    def __init__(self, stream: Any, observe: Callable[[Any], None]) -> None:
        self._write = stream.write
        self._observe = observe
        self._is_finalizing = sys.is_finalizing  # this module's globals are gone by then
        self._is_text = hasattr(stream, "encoding")
        stream.write = MappingProxyType(self).get

    def get(self, data: Any, _default: object = None) -> Any:
        if not self._is_finalizing() and self._is_text == issubclass(type(data), str):
            self._observe(data)
        try:
            return self._write(data)
        except Exception as error:
            error.__traceback__ = (
                error.__traceback__ and error.__traceback__.tb_next
            )  # not this frame
            raise


class Hook(functools.partial):
    """Like a built-in function, this does not become a method when a class holds it."""

    def __get__(self, instance: object, owner: type | None = None) -> Hook:
        return self


start_tracing = Hook(sys.settrace, tracer.trace)
_descriptors = {STDOUT: Layer(STDOUT), STDERR: Layer(STDERR)}
_has_shim = False


def install() -> None:
    global _has_shim
    _has_shim = "squall_shim" in sys.modules and "SQUALL_SHIM" in os.environ
    if _has_shim:
        _connect_shim(sys.modules["squall_shim"])

    _tap_stream(sys.stdout, STDOUT)
    _tap_stream(sys.stderr, STDERR)
    vars(os).update(write=Hook(_write, os.write), _exit=Hook(after, _finish, os._exit))
    atexit.register(_finish)


def _connect_shim(shim: Any) -> None:
    # The recorder's calls must not count as opportunities to switch threads.
    shim.threads.LIBRARY_FOLDERS += (os.path.dirname(__file__),)

    shim.threads._run = Hook(after, start_tracing, shim.threads._run)
    shim.channel.send = Hook(after, end_turn, shim.channel.send)
    write = shim.streams.write
    shim.streams.write = Hook(_write, lambda _descriptor, data: write(data), STDOUT)
    scheduler = shim.scheduler
    scheduler.choose_next = Hook(after, Hook(guarded, _leave_thread), scheduler.choose_next)


def _leave_thread() -> None:
    """A thread can resume and be suspended again within one statement, without a trace event."""
    call, _ = stack.find_caller(sys._getframe(1))
    if call is not frames.active:
        frames.switch_to(call)
    frames.switch_to(None)


def _tap_stream(text: Any, descriptor: int) -> None:
    layer = _descriptors[descriptor]
    raw = getattr(text.buffer, "raw", text.buffer)
    if descriptor in LOGS or not _has_shim:
        Tap(raw, Hook(_before_write, descriptor))

    for stream in (text.buffer, text):
        if stream is not raw:
            layer = Layer(descriptor, layer)
            Tap(stream, Hook(guarded, layer.observe))


def after(prepare: Callable[[], None], function: Callable, *args: Any) -> Any:
    prepare()
    return function(*args)


def guarded(function: Callable, *args: Any) -> None:
    if output.is_recording:
        try:
            function(*args)
        except Exception as error:  # noqa: BLE001
            output.stop(output.failure_reason(error))


def _write(write: Callable[[int, Any], int], descriptor: int, data: Any) -> int:
    if descriptor in (STDOUT, STDERR) and type(data) in (bytes, bytearray, memoryview):
        # The library's messages were reported when it queued them.
        caller = sys._getframe().f_back
        module = caller.f_globals.get("__name__") if caller else None
        _before_write(descriptor, data, is_reported=module in files.library_modules)
    return write(descriptor, data)


def _before_write(descriptor: int, data: Any, is_reported: bool = False) -> None:
    if not is_reported:
        guarded(_descriptors[descriptor].observe, data)

    # Without the shim, any write may contain the end of the turn.
    if descriptor == STDOUT and not _has_shim and data:
        end_turn()
        output.is_within_line = data[-1:] != b"\n"


def end_turn() -> None:
    guarded(catch_up)
    if not output.is_recording:
        heap.release_all()
    output.flush()


def catch_up() -> None:
    frames.switch_to(frames.active)
    heap.sweep(1 + frames.turn_statements // STATEMENTS_PER_SWEPT_ENTRY)
    frames.turn_statements = 0
    heap.begin_turn()

    if sys.gettrace() is not tracer.trace:
        output.stop("its trace function was replaced, or its calls are nested too deeply")


def _finish() -> None:
    end_turn()
    output.is_recording = False
    sys.settrace(None)
    heap.release_all()
