"""Converts socket addresses, and replaces the name lookups of `_socket`."""

from __future__ import annotations

import _socket
import operator
from _socket import AF_INET, AF_INET6, AF_UNSPEC, gaierror

from squall_shim.arguments import replace_result

from . import channel

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

WILDCARDS = {AF_INET: "0.0.0.0", AF_INET6: "::"}
LOOPBACKS = {AF_INET6: "::1", AF_INET: "127.0.0.1"}
LOOKUP_PARAMETERS = ("host", "port", "family", "type", "proto", "flags")
# The value of `h_errno` for an address without a name.
HOST_NOT_FOUND = 1

_host_name = ""
_real = dict(vars(_socket))


def encode(family: int, address: Any) -> bytes:
    """Returns the arguments `IP PORT`, after a space."""
    if family not in WILDCARDS:
        channel.escape("uses a Unix socket with a path")
    host, port = _text(address[0]), operator.index(address[1])
    if host == "<broadcast>":
        host = "255.255.255.255"
    ip = _look_up(host, family)[1] if host else WILDCARDS[family]
    return b" %b %d" % (ip.encode(), port)


def without_name(family: int, address: Any) -> Any:
    """Returns an address that a real function can check without a lookup."""
    if isinstance(address, tuple) and address and _is_name(address[0]):
        return (WILDCARDS.get(family, ""), *address[1:])
    return address


def _is_name(host: Any) -> bool:
    """Returns whether a real function would accept `host`, and look it up."""
    try:
        encoded = host.encode("idna") if isinstance(host, str) and not host.isascii() else host
        return "\0" not in _text(encoded)
    except (TypeError, UnicodeError):
        return False


def _checking_host(name: str, simulated: Callable) -> Callable:
    """Lets the real function reject everything but one host, without a lookup."""

    def call(*args: Any, **kwargs: Any) -> Any:
        is_valid = len(args) == 1 and not kwargs and _is_name(args[0])
        return simulated(*args) if is_valid else _real[name](*args, **kwargs)

    return call


def decode(values: list[bytes]) -> Any:
    """Converts the values `IP PORT`. The sockets of a pair have no address."""
    return _address(values[0].decode(), int(values[1])) if values else ""


def getaddrinfo(*args: Any, **kwargs: Any) -> list[tuple]:
    """Looks up the name, and lets the real function do the rest for the literal address."""
    given = dict(zip(LOOKUP_PARAMETERS, args), **kwargs)
    host, flags = given.get("host"), given.get("flags", 0)
    if len(given) != len(args) + len(kwargs) or not hasattr(flags, "__index__"):
        return _real["getaddrinfo"](*args, **kwargs)  # raises the error

    # The real machine's addresses must not matter.
    flags = operator.index(flags)
    given["flags"] = flags & ~_socket.AI_ADDRCONFIG | _socket.AI_NUMERICHOST
    if not _is_name(host):
        return _real["getaddrinfo"](**given)

    family = given["family"] if given.get("family") in (AF_INET, AF_INET6) else AF_UNSPEC
    given["host"] = _look_up(_text(host), family, bool(flags & _socket.AI_NUMERICHOST))[1]
    entries = _real["getaddrinfo"](**given)
    return [(*entry[:3], entry[3] and _text(host), entry[4]) for entry in entries]


def gethostbyname(host: str) -> str:
    return _look_up(_text(host), AF_INET)[1] if host else WILDCARDS[AF_INET]


def gethostbyaddr(host: str) -> tuple[str, list[str], list[str]]:
    """squall has no reverse lookups, so only this machine's addresses have names."""
    ip = _look_up(_text(host), AF_UNSPEC)[1]
    if ip in LOOPBACKS.values():
        return "localhost", [], [ip]
    if ip == gethostbyname(_host_name):
        return _host_name, [], [ip]
    raise _socket.herror(HOST_NOT_FOUND, "Unknown host")


def getnameinfo(*args: Any, **kwargs: Any) -> tuple[str, str]:
    if kwargs or len(args) != 2 or not hasattr(args[1], "__index__"):
        return _real["getnameinfo"](*args, **kwargs)  # raises the error

    address, flags = args[0], operator.index(args[1])
    numeric = flags & ~_socket.NI_NAMEREQD | _socket.NI_NUMERICHOST
    host, service = _real["getnameinfo"](address, numeric)
    if not flags & _socket.NI_NUMERICHOST:
        try:
            host = gethostbyaddr(host)[0]
        except _socket.herror:
            if flags & _socket.NI_NAMEREQD:
                raise _unknown_name() from None
    return host, service


def _look_up(host: str, family: int, is_numeric: bool = False) -> tuple[int, str]:
    """Returns the family and the IP address of a name or a literal address."""
    found = AF_INET6 if ":" in host else AF_INET
    try:
        ip = _socket.inet_ntop(found, _socket.inet_pton(found, host))
    except OSError:
        if is_numeric or not host:
            raise _unknown_name() from None
        ip = LOOPBACKS[family or AF_INET] if host == "localhost" else _resolve(host)
        found = AF_INET6 if ":" in ip else AF_INET

    if family not in (AF_UNSPEC, found):
        raise gaierror(_socket.EAI_ADDRFAMILY, "Address family for hostname not supported")
    return found, ip


def _resolve(host: str) -> str:
    try:
        return channel.call(b"resolve", host.encode())[0][0].decode()
    except FileNotFoundError:
        raise _unknown_name() from None


def _address(ip: str, port: int) -> tuple:
    return (ip, port, 0, 0) if ":" in ip else (ip, port)


def _text(host: Any) -> str:
    if isinstance(host, (bytes, bytearray)):
        return host.decode(errors="replace")
    if not isinstance(host, str):
        raise TypeError(f"str, bytes or bytearray expected, not {type(host).__name__}")
    return host


def _unknown_name() -> OSError:
    return gaierror(_socket.EAI_NONAME, "Name or service not known")


def get_host_name() -> str:
    return _host_name


def set_host_name(name: str) -> None:
    global _host_name
    _host_name = name


def install() -> None:
    lookups: dict[str, Callable] = {
        "gethostbyaddr": gethostbyaddr,
        "gethostbyname": gethostbyname,
        "gethostbyname_ex": lambda host: (host, [], [gethostbyname(host)]),
    }
    vars(_socket).update({name: _checking_host(name, look) for name, look in lookups.items()})
    vars(_socket).update(getaddrinfo=getaddrinfo, getnameinfo=getnameinfo)
    replace_result(_socket, "gethostname", lambda _real: get_host_name())
