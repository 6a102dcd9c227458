"""The instructions after which Python 3.9 to 3.11 can switch threads, as in Python/ceval.c.

| version | it looks for a request to switch |
|---|---|
| 3.9 | after every instruction that does not end with FAST_DISPATCH |
| 3.10 | after a call, an absolute jump or a taken branch, and at an exception handler |
| 3.11 | after a backward jump, and after a call that it has not inlined |

All of them also look when a function starts, and when a generator continues after `yield`.
"""

from __future__ import annotations

import sys
from opcode import opmap

from . import simulator

TYPE_CHECKING = False
if TYPE_CHECKING:
    from .places import Switch

globals()["__builtins__"] = simulator.BUILTINS

VERSION = sys.version_info[:2]
INLINES_CALLS = VERSION >= (3, 11)


def opcodes(*prefixes: str) -> set[int]:
    return {number for name, number in opmap.items() if name.startswith(prefixes)}


EXTENDED_ARG = opmap["EXTENDED_ARG"]
CACHE = opmap.get("CACHE")
RESUME = opmap.get("RESUME")
CALLS = opcodes("CALL")
# No switch precedes these, so that a signal handler cannot skip their clean-up.
PROTECTED = opcodes("SETUP_FINALLY", "SETUP_WITH", "BEFORE_ASYNC_WITH", "YIELD_FROM")
# They handle StopIteration themselves.
ITERATIONS = opcodes("FOR_ITER", "YIELD_FROM")

if INLINES_CALLS:
    PROTECTED.clear()
    BRANCHES = opcodes("POP_JUMP_BACKWARD_IF_")
    CHECKS = CALLS | {opmap["JUMP_BACKWARD"]}
    # The instructions before the call of `__exit__`.
    EXIT_ARGUMENTS = bytes(opmap[name] for name in ["LOAD_CONST"] * 3 + ["PRECALL", "CACHE"])
elif VERSION == (3, 10):
    BRANCHES = opcodes("POP_JUMP_IF_")
    CHECKS = CALLS | opcodes("JUMP_ABSOLUTE", "RERAISE")
    EXIT_ARGUMENTS = bytes([opmap["DUP_TOP"]] * 2)
else:
    # A branch is fast only on a `bool`, but the hooks cannot see its operand.
    FAST = opcodes("POP_JUMP_IF_", "JUMP_IF_TRUE", "JUMP_IF_FALSE", "JUMP_FORWARD", "NOP")
    FAST |= opcodes("LOAD_FAST", "LOAD_CONST", "STORE_FAST", "POP_TOP", "ROT_", "DUP_TOP")
    FAST |= opcodes("IS_OP", "CONTAINS_OP", "LOAD_ASSERTION_ERROR", "END_ASYNC_FOR")
    BRANCHES = set()
    CHECKS = set(opmap.values()) - FAST
    EXIT_ARGUMENTS = bytes([opmap["DUP_TOP"]] * 2)

# A quick test for `switch_between`.
CANDIDATES = CHECKS | BRANCHES | {EXTENDED_ARG}


def switch_at_entry(code: bytes, offset: int) -> Switch | None:
    """Returns the switch that follows a `call` event."""
    if not INLINES_CALLS:
        if code[offset + 2 if offset >= 0 else 0] in PROTECTED:
            return None
        return simulator.at_start if offset < 0 else simulator.elsewhere
    if code[offset] != RESUME:
        return None
    return {0: simulator.at_start, 1: simulator.elsewhere}.get(code[offset + 1])


def switch_after_exception(code: bytes, offset: int) -> Switch | None:
    if INLINES_CALLS or (VERSION == (3, 10) and code[offset] in ITERATIONS):
        return None
    return simulator.elsewhere


def switch_between(code: bytes, previous: int, current: int) -> Switch | None:
    """Returns the switch between two instructions that have run one after the other."""
    # An instruction with a long argument is traced at its prefix.
    while code[previous] == EXTENDED_ARG:
        previous += 2

    opcode = code[previous]
    if opcode in CALLS:
        return switch_after_call(code, previous)
    if opcode in CHECKS or (opcode in BRANCHES and current != previous + 2):
        return simulator.in_loop if current <= previous else simulator.elsewhere
    return None


def switch_after_call(code: bytes, offset: int) -> Switch:
    is_exit = code[offset - 2 * len(EXIT_ARGUMENTS) : offset : 2] == EXIT_ARGUMENTS
    # Python 3.11 counts the first of the three arguments as `self`.
    if is_exit and code[offset + 1] == (2 if INLINES_CALLS else 3):
        return simulator.after_with
    return simulator.after_call
