"""The global trace function, which selects the calls to record."""

from __future__ import annotations

import os
import sys
from types import CodeType, FrameType

from . import contexts, files, frames, handoffs, heap, output, parses, stack
from .bytecode import Code, find_function
from .frames import Call, call_of
from .output import emit
from .stack import find_caller
from .values import cut, summarize

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

# Each call that is nested more deeply checks that the stack has room for the recorder's own frames.
SHALLOW_CALLS_MAX = 32
RESERVED_FRAMES = 64

_ignored_modules: set[str | None] = set()
# The functions of libraries that are observed, by module and name.
_observers: dict[str | None, dict[str, Callable]] = {}
# By address, since code objects in different places can be equal. The entry keeps it valid.
_codes: dict[int, tuple[CodeType, Code | None]] = {}


def trace(frame: FrameType, _event: str, _argument: object) -> Any:
    # This runs for every call in the process. Reading `f_code` would run the shim's audit hook.
    module = frame.f_globals.get("__name__")
    if module in _ignored_modules:
        return None

    try:
        if module in _observers:
            observe = _observers[module].get(frame.f_code.co_name)
            return observe(frame) if observe and output.is_recording else None
        return _enter(frame, str(module)) if output.is_recording else None
    except Exception as error:  # noqa: BLE001
        output.stop(output.failure_reason(error))
        return None


def _enter(frame: FrameType, module_name: str) -> Any:
    raw = frame.f_code
    known = _codes.get(id(raw))
    if known is None:
        known = _codes[id(raw)] = (raw, _analyze(frame, module_name))
    code = known[1]
    if code is None:
        return trace(frame, "call", None) if module_name in _observers else None

    caller, boundary = find_caller(frame.f_back)
    if boundary and boundary.f_code.co_name == stack.SHOW:
        return None
    if caller:
        caller.was_interrupted = True
        if caller.depth > SHALLOW_CALLS_MAX:
            _check_stack()
    frames.switch_to(None)

    if frame.f_trace and (call := call_of(frame)):
        call.caller = caller
        call.was_interrupted = True
    else:
        is_module = code.function.index == 0
        variables = frame.f_globals
        module = heap.add_module(variables) if is_module else heap.modules.get(id(variables))
        if module is None:
            return None
        context = 0
        if files.is_server and not caller:
            context = contexts.at_boundary(boundary)
            contexts.report(context)
        call = Call(frame, code, module, caller, stack.find_job(boundary))
        call.context = call.context or context
    frames.active = call

    if code.by_offset:
        frame.f_trace = call.trace
        frame.f_trace_lines = False
        frame.f_trace_opcodes = True
        if sys.version_info[:2] == (3, 12):
            sys.settrace(trace)  # only this makes the flag take effect
    return call.trace


def _check_stack() -> None:
    """Fails before the stack overflows. Python 3.9 aborts if that happens twice in a row."""
    try:
        sys._getframe(sys.getrecursionlimit() - RESERVED_FRAMES)
    except ValueError:
        return
    raise RecursionError


def _analyze(frame: FrameType, module: str) -> Code | None:
    raw = frame.f_code
    source = files.find_source(raw.co_filename, module)
    if source:
        files.recorded_modules.add(module)
        function = find_function(raw, source)
        return Code(raw, source, function) if function else None

    # Generated code, such as a dataclass's methods, can run in a recorded module.
    is_generated = raw.co_filename.startswith("<") and not raw.co_filename.startswith("<frozen")
    if os.path.basename(raw.co_filename) == files.LIBRARY_FILE:
        files.library_modules.add(module)
        _observers[module] = LIBRARY_OBSERVERS
    elif module in STANDARD_OBSERVERS and module not in files.recorded_modules:
        _observers[module] = STANDARD_OBSERVERS[module]
    elif not is_generated and module != "__main__" and module not in files.recorded_modules:
        _ignored_modules.add(module)
    return None


def current_cause(frame: FrameType | None) -> int:
    """Returns the id of the call that causes an event, after reporting its changes so far."""
    frames.switch_to(frames.active)
    call, _ = find_caller(frame)
    return call.id if call else 0


def report_send(frame: FrameType | None, dest: object, body: Any) -> None:
    kind = _text(dict.get(body, "type")) if issubclass(type(body), dict) else ""
    dest = _text(dest)
    if dest != "timer" or kind in ("always", "agree"):
        emit(("send", current_cause(frame), dest, kind))


def _text(value: Any) -> str:
    if type(value) is str:
        return cut(value)
    return cut(summarize(value)) if issubclass(type(value), str) else ""


@handoffs.on_return
def _queue_message(frame: FrameType, result: object) -> None:
    if result is False:
        return  # the harness does not check assertions
    variables = frame.f_locals
    body = variables.get("body")

    # The library has just set the node's id and peers.
    if type(body) is dict and _text(body.get("type")) in ("hello", "init_ok"):
        heap.compare(heap.capture(variables["self"], 0), 0)
    report_send(frame, variables.get("dest", "timer"), body)


LIBRARY_OBSERVERS = {
    **handoffs.LIBRARY_OBSERVERS,
    "_post": _queue_message,
    "_assert": _queue_message,
}
STANDARD_OBSERVERS = {
    **handoffs.STANDARD_OBSERVERS,
    "json.decoder": {"raw_decode": handoffs.on_return(parses.on_decode)},
}
