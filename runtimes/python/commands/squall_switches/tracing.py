"""Finds the switch points of Python 3.9 to 3.11, by tracing instructions.

A thread has only one trace function. While a coverage tool or a debugger needs that, a profile
function finds the switch points at calls.
"""

from __future__ import annotations

import _thread
import sys
from _thread import start_new_thread
from sys import _getframe, audit, getprofile, gettrace, setprofile, settrace

from . import bytecode, places, simulator
from .bytecode import CANDIDATES, PROTECTED

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from types import CodeType, FrameType
    from typing import Any

globals()["__builtins__"] = simulator.BUILTINS

# These versions copy a frame's variables before a hook, and write that copy back afterward.
COPIES_VARIABLES = sys.version_info < (3, 11)
NO_OFFSET = -1


class FrameTracer:
    """The trace function of one frame. It holds no reference to that frame."""

    __slots__ = ("code", "instructions", "pending", "previous")

    def __init__(self, frame: FrameType, code: CodeType) -> None:
        self.code = code
        self.instructions = code.co_code
        self.previous = NO_OFFSET
        # The switch before the next instruction, if `previous` does not decide it.
        self.pending: places.Switch | None = None
        frame.f_trace_lines = False
        frame.f_trace_opcodes = True

    def __call__(self, frame: FrameType, event: str, _argument: object) -> Any:
        instructions = self.instructions
        offset = frame.f_lasti
        if event == "opcode":
            previous = self.previous
            self.previous = offset
            if previous == NO_OFFSET:
                self.visit(self.pending, frame)
            elif instructions[previous] in CANDIDATES:
                self.visit(bytecode.switch_between(instructions, previous, offset), frame)
        elif event == "exception":
            self.previous = NO_OFFSET
            self.pending = bytecode.switch_after_exception(instructions, offset)
        elif event == "return":
            # A generator may continue under another tracer.
            release(frame)

        if COPIES_VARIABLES:
            renew_copy(frame, self.code)

    def visit(self, switch: places.Switch | None, frame: FrameType) -> None:
        self.pending = None
        if not places.count_event():
            stop()
        elif switch is not None and self.instructions[frame.f_lasti] not in PROTECTED:
            places.visit_frame(switch, frame, self.code)


def install() -> None:
    # The program's own tracer sees these two functions.
    for function in (start_thread, run_thread):
        function.__code__ = function.__code__.replace(co_filename=places.HIDDEN_FILE)

    vars(_thread)["start_new_thread"] = start_thread
    if "threading" in sys.modules:
        vars(sys.modules["threading"])["_start_new_thread"] = start_thread
    sys.gettrace = hide_result(gettrace, trace)
    sys.getprofile = hide_result(getprofile, profile)


def start_thread(*arguments: Any) -> int:
    """Raises the audit event of later versions. No tracer sees the work of an audit hook."""
    audit("_thread.start_new_thread", *(*arguments, None)[:3])

    # The real function reports invalid arguments.
    is_valid = len(arguments) > 1 and callable(arguments[0]) and type(arguments[1]) is tuple
    if is_valid and (gettrace() is trace or getprofile() is profile):
        arguments = (run_thread, (arguments[0], *arguments[1]), *arguments[2:])
    return start_new_thread(*arguments)


def run_thread(function: Callable[..., object], /, *arguments: object, **keywords: object) -> None:
    settrace(trace)
    function(*arguments, **keywords)


def hide_result(getter: Callable[[], object], hook: object) -> Callable[[], Any]:
    """Returns a version of `getter` that returns None in place of `hook`.

    It consists of built-in functions, since the program's own tracer would see a Python function.
    """
    never = object()
    return map({id(hook): None}.get, map(id, iter(getter, never)), iter(getter, never)).__next__


def start() -> None:
    """Traces the current thread."""
    if gettrace() is trace:
        return
    if gettrace() is not None:
        start_profile()
        return

    stop()
    settrace(trace)
    frame = _getframe().f_back
    while frame is not None:
        if places.has_places(frame, frame.f_code):
            frame.f_trace = FrameTracer(frame, frame.f_code)
        frame = frame.f_back


def start_profile() -> None:
    if getprofile() is None:
        setprofile(profile)
    elif getprofile() is not profile:
        simulator.report_limit(simulator.NO_FREE_HOOK)


def stop() -> None:
    if gettrace() is trace:
        settrace(None)
    if getprofile() is profile:
        setprofile(None)


def before_settrace() -> None:
    """Makes way for another trace function."""
    if gettrace() is not trace:
        return
    frame = _getframe().f_back
    while frame is not None:
        release(frame)
        frame = frame.f_back
    start_profile()


def release(frame: FrameType) -> None:
    if type(frame.f_trace) is FrameTracer:
        frame.f_trace = None
    if frame.f_trace_opcodes and not frame.f_trace_lines:
        frame.f_trace_lines = True
        frame.f_trace_opcodes = False


def renew_copy(frame: FrameType, code: CodeType) -> None:
    """Keeps an old copy of the variables from undoing another thread's assignment."""
    if code.co_cellvars or code.co_freevars:
        _ = frame.f_locals


def trace(frame: FrameType, _event: str, _argument: object) -> FrameTracer | None:
    # During an inlined call, the caller's offset is past its instruction.
    caller = frame.f_back
    if caller is not None:
        outer = caller.f_trace
        if type(outer) is FrameTracer and outer.instructions[caller.f_lasti] == bytecode.CACHE:
            outer.previous = NO_OFFSET

    code = frame.f_code
    tracer = None
    if not places.count_event():
        stop()
    elif places.has_places(frame, code):
        tracer = FrameTracer(frame, code)
        tracer.pending = bytecode.switch_at_entry(tracer.instructions, frame.f_lasti)

    if COPIES_VARIABLES:
        renew_copy(frame, code)
    return tracer


def profile(frame: FrameType, event: str, _argument: object) -> None:
    code = frame.f_code
    switch = None
    if not places.count_event():
        stop()
    elif gettrace() is None:
        start()
    elif event == "call":
        switch = bytecode.switch_at_entry(code.co_code, frame.f_lasti)
    elif event == "c_return" and code.co_code[frame.f_lasti + 2] not in PROTECTED:
        switch = bytecode.switch_after_call(code.co_code, frame.f_lasti)

    if switch is not None and places.visit_frame(switch, frame, code):
        simulator.report_limit(simulator.OTHER_TRACER)
    if COPIES_VARIABLES:
        renew_copy(frame, code)
