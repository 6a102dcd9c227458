"""Calls each function with ordinary and with wrong arguments: main.py MODE FILE DIRECTORY.

In the mode `record`, it writes the outcomes to FILE. In `compare`, it reports how its own differ.
In `draw`, it only reports random values.
"""

import datetime
import fractions
import importlib
import json
import os
import re
import sys
import time
import warnings

from calls import CALLS
from outcomes import perform, take_changes
from readings import draw_random_values, find_real_time

# No file is open as 77, and no number here is a standard stream.
WRONG_VALUES = (None, -1, 77, 2**70, 0.02, -0.5, float("nan"), float("inf"), "", "text", "te\0xt")
WRONG_VALUES += (fractions.Fraction(1, 50), [], (None,), object, bytearray())
# A function in Python words these errors unlike a built-in one, so only their type counts.
WRONG_SIGNATURES = ("unknown keyword", "too many")
# The number of calls after which time passes, so that the shim sees no busy loop.
CALLS_PER_TURN = 10
MODULES = "_random _signal _socket _thread builtins datetime fcntl io os random select signal time"
MODULES += " threading resource _posixsubprocess"
# The replaced functions that this test does not call, because other tests compare them.
TESTED_ELSEWHERE = re.compile(
    # These are other names for a function or class that it does call.
    r"io\.open|_signal\..*|_socket\.(socket|SocketType|socketpair)|select\.poll|random\._urandom"
    r"|_thread\.(allocate|allocate_lock|start_new)|threading\.(Lock|_.*)"
    # `../../servers/python/features.py` uses these.
    r"|select\.epoll|signal\.pause|_thread\.RLock"
    # A node's hooks only make a checkpoint before these.
    r"|os\.(copy_file_range|splice)"
)


def vary(call):
    """Yields a label and the arguments for an ordinary call, and for each way to get it wrong."""
    args, kwargs = list(call.args), call.kwargs
    yield "ordinary", args, kwargs
    yield "unknown keyword", args, {**kwargs, "unknown": 1}
    yield "too many", [*args, *[None] * 9], kwargs

    for position in range(len(args)):
        if not call.fixed:
            yield f"{position} arguments", args[:position], kwargs
        for wrong in () if position in call.fixed else WRONG_VALUES:
            changed = [*args[:position], wrong, *args[position + 1 :]]
            yield f"{position}: {wrong!r}", changed, kwargs
    for name in kwargs:
        for wrong in () if name in call.fixed else WRONG_VALUES:
            yield f"{name}: {wrong!r}", args, {**kwargs, name: wrong}


def is_harmful(call, args):
    """Some wrong arguments are valid, but would take long."""
    return call.name in ("sleep", "select") and 77 in args[-1:]


def perform_all(has_sockets):
    outcomes = {}
    for index, call in enumerate(CALLS):
        for variation, args, kwargs in vary(call) if has_sockets or not call.has_sockets else ():
            label = f"{index}: {call.label}.{call.name}({variation})"
            if not is_harmful(call, args):
                outcomes[label] = perform(call, args, kwargs, variation in WRONG_SIGNATURES)
            if len(outcomes) % CALLS_PER_TURN == 0:
                time.sleep(0.001)
    return outcomes


def list_functions():
    """Returns where each function is defined, by its path."""
    functions = {}
    for module in MODULES.split():
        for name, member in vars(importlib.import_module(module)).items():
            if callable(member):
                code = getattr(getattr(member, "__func__", member), "__code__", None)
                place = code.co_filename if code else getattr(member, "__module__", None)
                functions[f"{module}.{name}"] = (f"{type(member).__name__} {place}", member)
    return functions


def is_refusal(function):
    return "escape" in getattr(getattr(function, "__code__", None), "co_names", ())


def compare(recorded, outcomes):
    failures = [
        f"{label}\n    real: {recorded['outcomes'][label]}\n    shim: {outcome}"
        for label, outcome in outcomes.items()
        if outcome != recorded["outcomes"][label]
    ]

    called = [getattr(call.owner, call.name) for call in CALLS if call.owner]
    replaced = []
    for path, (origin, member) in list_functions().items():
        if origin == recorded["functions"].get(path, origin):
            continue
        replaced.append(path)
        if not (member in called or is_refusal(member) or TESTED_ELSEWHERE.fullmatch(path)):
            failures.append(f"{path} is replaced, but calls.py lacks it")

    if "builtin" not in type(datetime.datetime.now).__name__:
        replaced.append("datetime.datetime.now")
    escapes = sys.modules.get("squall_service.escapes") or sys.modules["squall_shim.escapes"]
    replaced += [f"audit:{event}" for event in (*escapes.REASONS, *getattr(escapes, "CHECKS", ()))]
    return {"calls": [len(outcomes)], "replaced": replaced, "failures": failures + find_real_time()}


def main(mode, file, directory):
    if mode == "draw":
        return {"values": draw_random_values()}

    os.mkdir(f"{directory}/scratch")
    os.chdir(f"{directory}/scratch")
    take_changes()
    outcomes = perform_all(has_sockets=mode == "record" or "squall_service" in sys.modules)
    if mode == "compare":
        with open(file) as recorded:
            return compare(json.load(recorded), outcomes)

    functions = {path: origin for path, (origin, _) in list_functions().items()}
    with open(file, "w") as recorded:
        json.dump({"outcomes": outcomes, "functions": functions}, recorded)
    return {}


if __name__ == "__main__":
    warnings.simplefilter("ignore")
    for key, items in {**main(*sys.argv[1:]), "end": [True]}.items():
        for item in items:
            print("report", json.dumps([key, item]), file=sys.stderr)
