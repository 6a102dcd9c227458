"""Numbers objects in the order of their first use, so that no hash or `id` is an address.

Otherwise, the order of a set of connections or tasks would differ from run to run. The numbers are
kept outside the objects, whose attributes a program may list or serialize.
"""

from __future__ import annotations

import builtins
import itertools
import threading
from _weakref import ref

from squall_shim import threads
from squall_shim.builtin import Builtin, replace_method

# No object has an odd address, so these differ from every real `id`.
_next_numbers = itertools.count(1, 2)
# The first number after the program's imports.
LATE_NUMBER = (1 << 20) + 1
_is_late = False
# By address.
_numbers: dict[int, int] = {}
# By address, a weak reference that removes the entry, or else the object itself. It must stay alive
# then, or another object could inherit its number.
_owners: dict[int, object] = {}

# A recorder must use this, and must not hash the program's objects: either would number them.
real_id = id
real_hash = object.__hash__


class _Reference(ref):
    __slots__ = ("address",)
    address: int


def _number(value: object) -> int:
    address = real_hash(value)
    number = _numbers.get(address)
    if number is not None:
        return number

    # Caches hash classes at moments that depend on addresses.
    if issubclass(type(value), type):
        return address

    number = _numbers[address] = next(_next_numbers)
    try:
        reference = _owners[address] = _Reference(value, _forget)
        reference.address = address
    except TypeError:
        _owners[address] = value
    return number


def end_imports() -> None:
    """Makes later numbers independent of the order of imports, which a template changes."""
    global _is_late, _next_numbers
    if not _is_late:
        _is_late, _next_numbers = True, itertools.count(max(LATE_NUMBER, next(_next_numbers)), 2)


def _forget(reference: _Reference) -> None:
    del _numbers[reference.address], _owners[reference.address]


def _id(*args: object, **kwargs: object) -> int:
    """Built-in values, such as lists, keep their addresses, since their end cannot be observed."""
    address = real_id(*args, **kwargs)
    kind = type(args[0])
    if kind.__weakrefoffset__ and not issubclass(kind, type):
        return _number(args[0])
    return address


def install() -> None:
    # A class that is defined from now on inherits this method, unless it has a better one. Setting
    # it on each class would hide the hashes of dataclasses, and of later base classes.
    replace_method(object, "__hash__", _number)

    for existing in (threading.Condition, threading.Event, threading.Semaphore, threads.Lock):
        existing.__hash__ = _number  # type: ignore[assignment, method-assign]

    # Classes such as aiohttp's WebSocketResponse hash their `id`.
    vars(builtins)["id"] = Builtin(_id)
