"""Lets a real socket that is closed check the arguments of a simulated one's methods.

A real method converts its arguments first, and only then notices that it has no descriptor.
"""

from __future__ import annotations

from _socket import AF_INET, AF_INET6, AF_UNIX, SOCK_STREAM, socket, socketpair

from . import addresses
from .descriptors import check_arguments

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

# The methods with an address, and its position. That of `sendto` is the last.
ADDRESS_POSITIONS = {"bind": 0, "connect": 0, "connect_ex": 0, "sendto": -1, "sendmsg": 3}
CREATION_PARAMETERS = ("family", "type", "proto", "fileno")

# By family.
_closed: dict[int, socket] = {}


def check_creation(*args: Any, **kwargs: Any) -> None:
    """Only invalid arguments reach the real class, which would otherwise open a socket."""
    given = dict(zip(CREATION_PARAMETERS, args), **kwargs)
    is_well_formed = len(given) == len(args) + len(kwargs) and set(given) <= {*CREATION_PARAMETERS}
    if given.get("fileno") is None:
        given.pop("fileno", None)

    is_negative = isinstance(given.get("fileno"), int) and given["fileno"] < 0
    are_numbers = all(isinstance(it, int) and abs(it) < 1 << 31 for it in given.values())
    if is_negative or not (is_well_formed and are_numbers):
        HarmlessSocket(*args, **kwargs)  # raises the error


class HarmlessSocket(socket):
    """`escapes.py` lets this class pass, since the shim never opens a new socket with it."""

    is_harmless = True


def _checked(name: str, simulated: Callable) -> Callable:
    real = getattr(socket, name)
    position = ADDRESS_POSITIONS.get(name)

    def method(self: Any, /, *args: Any, **kwargs: Any) -> Any:
        if name == "sendmsg":
            # The check would use up an iterator of buffers, which is what asyncio passes.
            args = tuple(list(it) if hasattr(it, "__next__") else it for it in args)
        safe = list(args)
        if position is not None and -len(args) <= position < len(args):
            safe[position] = addresses.without_name(self._family, args[position])
        check_arguments(real, _closed[self._family], *safe, **kwargs)
        return simulated(self, *args, **kwargs)

    method.__name__ = name
    return method


def check_methods(simulated: type) -> None:
    """Wraps each method of the class that takes arguments."""
    # Python takes the family of an existing descriptor on trust, so the machine needs no IPv6.
    for family in (AF_INET, AF_INET6, AF_UNIX):
        pair = socketpair()
        _closed[family] = socket(family, SOCK_STREAM, 0, pair[0].detach())
        _closed[family].close()
        pair[1].close()

    for name, method in list(vars(simulated).items()):
        is_public = not name.startswith("_") and callable(method)
        if is_public and method.__code__.co_argcount > 1:
            setattr(simulated, name, _checked(name, method))
