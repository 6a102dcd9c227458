"""Replaces `_socket.socket`, the base class of `socket.socket`."""

from __future__ import annotations

import _socket
import errno
import sys
from _socket import AF_INET, AF_INET6, AF_UNIX, SOCK_DGRAM, SOCK_STREAM, SOL_SOCKET

from squall_shim import scheduler
from squall_shim.arguments import replace_result
from squall_shim.builtin import Builtin

from . import addresses, channel, descriptors, identities, options, pipes, real_sockets, threads
from .channel import readable, writable

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from collections.abc import Iterable
    from typing import Any

FAMILIES = {AF_INET: b"4", AF_INET6: b"6"}
TYPES = {SOCK_STREAM: b"stream", SOCK_DGRAM: b"datagram"}
HALVES = {_socket.SHUT_RD: b"read", _socket.SHUT_WR: b"write", _socket.SHUT_RDWR: b"both"}
NON_BLOCKING_TYPE = getattr(_socket, "SOCK_NONBLOCK", 0)
TYPE_FLAGS = NON_BLOCKING_TYPE | getattr(_socket, "SOCK_CLOEXEC", 0)
KNOWN_FLAGS = _socket.MSG_PEEK | _socket.MSG_DONTWAIT | _socket.MSG_WAITALL
KNOWN_FLAGS |= getattr(_socket, "MSG_NOSIGNAL", 0) | getattr(_socket, "MSG_MORE", 0)
DEFAULT_BACKLOG = 128


class Socket:
    __slots__ = ("_family", "_number", "_options", "_proto", "_timeout", "_type")

    family = property(lambda self: self._family)
    type = property(lambda self: self._type)
    proto = property(lambda self: self._proto)
    timeout = property(lambda self: self._timeout)

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        self._number = -1
        self._family, self._type = AF_INET, SOCK_STREAM
        real_sockets.check_creation(*args, **kwargs)
        self._open(*args, **kwargs)

    def _open(
        self, family: int = -1, type: int = -1, proto: int = -1, fileno: int | None = None
    ) -> None:
        is_non_blocking = type != -1 and int(type) & NON_BLOCKING_TYPE
        if fileno is None:
            fileno = _create(int(family), int(type))
        elif 0 <= fileno < descriptors.FIRST_SOCKET:
            channel.escape("uses a socket that it has inherited")
        elif fileno not in descriptors.kinds:
            raise channel.error(errno.EBADF)

        self._number = fileno
        self._family, self._type = descriptors.kinds[fileno]
        self._proto = max(proto, 0)
        self._options: dict = {}
        self._timeout = 0.0 if is_non_blocking else _socket.getdefaulttimeout()

    def __del__(self) -> None:
        if getattr(self, "_number", -1) in descriptors.kinds:
            Socket.close(self)

    def fileno(self) -> int:
        return self._number

    def detach(self) -> int:
        number, self._number = self._number, -1
        return number

    def close(self) -> None:
        if self._number != -1:
            descriptors.close(Socket.detach(self))

    def settimeout(self, seconds: float | None) -> None:
        self._set_timeout(seconds)

    def _set_timeout(self, seconds: float | None) -> None:
        self._timeout = None if seconds is None else float(seconds)
        descriptors.set_blocking(self._open_number(), seconds is None)

    def gettimeout(self) -> float | None:
        return self._timeout

    def setblocking(self, is_blocking: bool) -> None:
        self._set_timeout(None if is_blocking else 0.0)

    def getblocking(self) -> bool:
        return self._timeout != 0

    def setsockopt(self, level: int, option: int, value: Any, _length: int = 0) -> None:
        options.set_option(self._open_number(), self._options, level, option, value)

    def getsockopt(self, level: int, option: int, length: int = 0) -> Any:
        if (level, option) == (SOL_SOCKET, _socket.SO_TYPE):
            value = options.pack(self._type)
        else:
            value = options.get_option(self._open_number(), self._options, level, option)
        if length:
            return value[:length]
        return int.from_bytes(value[: options.INT_BYTES], sys.byteorder, signed=True)

    def getsockname(self) -> Any:
        return addresses.decode(self._call(b"name"))

    def getpeername(self) -> Any:
        return addresses.decode(self._call(b"peer"))

    def bind(self, address: Any) -> None:
        self._call(b"bind", addresses.encode(self._family, address))

    def listen(self, backlog: int = DEFAULT_BACKLOG) -> None:
        self._call(b"listen", b" %d" % max(backlog, 0))

    def _accept(self) -> tuple[int, Any]:
        number = self._number
        values, _ = self._block(
            options.RECEIVE_TIMEOUT,
            0,
            lambda timeout: descriptors.perform(number, readable, timeout, b"accept %d" % number),
        )
        accepted = int(values[0])
        descriptors.kinds[accepted] = (self._family, self._type)
        return accepted, addresses.decode(values[1:])

    def connect(self, address: Any) -> None:
        self._connect(addresses.encode(self._family, address))

    def connect_ex(self, address: Any) -> int:
        encoded = addresses.encode(self._family, address)
        try:
            self._connect(encoded)
        except OSError as error:
            return error.errno or errno.EAGAIN
        return 0

    def shutdown(self, how: int) -> None:
        how = int(how)
        if how not in HALVES:
            raise channel.error(errno.EINVAL)
        self._call(b"shutdown", b" " + HALVES[how])

    def recv(self, size: int, flags: int = 0) -> bytes:
        return self._receive(size, flags)[1]

    def recvfrom(self, size: int, flags: int = 0) -> tuple[bytes, Any]:
        sender, data = self._receive(size, flags)
        return data, addresses.decode(sender) or None

    def recv_into(self, buffer: Any, nbytes: int = 0, flags: int = 0) -> int:
        return self._receive_into(buffer, nbytes, flags)[0]

    def recvfrom_into(self, buffer: Any, nbytes: int = 0, flags: int = 0) -> tuple[int, Any]:
        return self._receive_into(buffer, nbytes, flags)

    def _receive_into(self, buffer: Any, size: int, flags: int) -> tuple[int, Any]:
        with memoryview(buffer).cast("B") as view:
            sender, data = self._receive(size or len(view), flags)
            view[: len(data)] = data
        return len(data), addresses.decode(sender) or None

    def recvmsg(self, size: int, _ancillary_size: int = 0, flags: int = 0) -> tuple:
        data, sender = Socket.recvfrom(self, size, flags)
        return data, [], 0, sender

    def recvmsg_into(self, *_args: Any) -> tuple:
        channel.escape("calls socket.recvmsg_into")

    def send(self, data: Any, flags: int = 0) -> int:
        return self._send(data, flags)

    def sendto(self, data: Any, *rest: Any) -> int:
        *flags, address = rest
        return self._send(data, sum(flags), addresses.encode(self._family, address))

    def sendmsg(
        self, buffers: Iterable, ancillary: Iterable = (), flags: int = 0, address: Any = None
    ) -> int:
        if list(ancillary):
            channel.escape("sends ancillary data over a socket")
        encoded = b"" if address is None else addresses.encode(self._family, address)
        return self._send(b"".join(buffers), flags, encoded)

    def sendall(self, data: Any, flags: int = 0) -> None:
        timeout, started = self._timeout, scheduler.now
        with memoryview(data).cast("B") as view:
            sent = self._send(view, flags)
            while sent < len(view):
                if not timeout:
                    sent += self._send(view[sent:], flags)
                    continue

                # The timeout limits the whole call.
                left = timeout - (scheduler.now - started) / 1e9
                if left <= 0:
                    raise _socket.timeout("timed out")
                sent += descriptors.send(self._number, view[sent:], left)

    def _connect(self, address: bytes) -> None:
        number = self._number
        try:
            self._call(b"connect", address)
            return
        except BlockingIOError:
            if self._timeout == 0:
                raise

        deadline = None if self._timeout is None else scheduler.now + self._timeout * 1e9
        try:
            while number not in writable:
                descriptors.wait(number, deadline)
        finally:
            descriptors.finish_closing(number)
        if failure := Socket.getsockopt(self, SOL_SOCKET, _socket.SO_ERROR):
            raise channel.error(failure)

    def _receive(self, size: int, flags: int) -> tuple[list[bytes], bytes]:
        if size == 0:
            return [], b""
        if self._timeout == 0 and not flags:
            return descriptors.receive(self._number, size, False, 0)

        number, flags = self._number, int(flags)
        peeks = bool(flags & _socket.MSG_PEEK)
        sender, data = self._block(
            options.RECEIVE_TIMEOUT,
            flags,
            lambda timeout: descriptors.receive(number, size, peeks, timeout),
        )

        # With a timeout, Python's descriptor is non-blocking, and Linux ignores MSG_WAITALL.
        waits_for_all = flags & _socket.MSG_WAITALL and self._timeout is None
        if waits_for_all and self._type == SOCK_STREAM:
            data = self._receive_rest(data, size, flags)
        return sender, data

    def _receive_rest(self, data: bytes, size: int, flags: int) -> bytes:
        if flags & _socket.MSG_PEEK and 0 < len(data) < size:
            channel.escape("receives with both MSG_PEEK and MSG_WAITALL")
        part = data
        while part and len(data) < size:
            try:
                part = self._receive(size - len(data), flags & ~_socket.MSG_WAITALL)[1]
            except OSError:
                break
            data += part
        return data

    def _send(self, data: Any, flags: int, address: bytes = b"") -> int:
        with memoryview(data).cast("B") as view:
            if self._timeout == 0 and not flags:
                return descriptors.send(self._number, view, 0, address)
            return self._block(
                options.SEND_TIMEOUT,
                int(flags),
                lambda timeout: descriptors.send(self._number, view, timeout, address),
            )

    @threads.unprofiled
    def _block(self, option: str, flags: int, operation: Any) -> Any:
        """Calls `operation` with the timeout that applies: Python's, or else that of `option`."""
        if flags & ~KNOWN_FLAGS:
            channel.escape(f"uses the socket flags {flags & ~KNOWN_FLAGS:#x}")
        if self._timeout is not None:
            return operation(self._timeout)
        if flags & _socket.MSG_DONTWAIT:
            return operation(0)
        if not self._options.get(option):
            return operation(None)
        try:
            return operation(self._options[option])
        except _socket.timeout as error:
            raise channel.error(error.errno or errno.EAGAIN) from None

    def _call(self, name: bytes, arguments: bytes = b"") -> list[bytes]:
        return channel.call(b"%b %d%b" % (name, self._open_number(), arguments))[0]

    def _open_number(self) -> int:
        if self._number not in descriptors.kinds:
            raise channel.error(errno.EBADF)
        return self._number


def _create(family: int, type: int) -> int:
    family = AF_INET if family == -1 else family
    type = SOCK_STREAM if type == -1 else type & ~TYPE_FLAGS
    if family == AF_UNIX:
        channel.escape("uses a Unix socket with a path")
    if family not in FAMILIES or type not in TYPES:
        channel.escape("opens a socket that is neither TCP nor UDP")

    identities.end_imports()
    number = int(channel.call(b"socket %b %b" % (FAMILIES[family], TYPES[type]))[0][0])
    descriptors.kinds[number] = (family, type)
    return number


def _socketpair(real_pair: tuple, *_args: int) -> tuple:
    kind = real_pair[0].type
    for end in real_pair:
        end.close()
    if kind != SOCK_STREAM:
        channel.escape("opens a pair of sockets that are not Unix streams")
    return tuple(Socket(fileno=number) for number in descriptors.pair())


def install() -> None:
    real_sockets.check_methods(Socket)
    replace_result(_socket, "socketpair", _socketpair)
    vars(_socket).update(socket=Socket, SocketType=Socket)
    for name, simulated in (("dup", descriptors.dup), ("close", descriptors.close)):
        vars(_socket)[name] = Builtin(pipes.dispatch, simulated, getattr(_socket, name))

    # A `.pth` file may have imported the module with the real base class.
    if "socket" in sys.modules:
        __import__("importlib").reload(sys.modules["socket"])
