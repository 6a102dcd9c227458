"""The template's side of the protocols in template.rs, launcher.rs and servers.rs.

It uses `posix`, because a shim replaces some functions of `os`.
"""

from __future__ import annotations

import _socket  # `socket` takes several times as long to import
import json
import posix

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

START = b"#squall start "
INT_BYTES = 4  # of a process ID or a file descriptor


def fork_children(open_socket: Callable[..., Any] = _socket.socket) -> None:
    """Serves as a template. Returns only in a new child, which has its own standard streams."""
    control = open_socket(fileno=posix.dup(0))
    while True:
        request, ancillary, *_ = control.recvmsg(INT_BYTES, _socket.CMSG_SPACE(3 * INT_BYTES))
        if not request:
            posix._exit(0)
        if not ancillary:
            child = int.from_bytes(request, "little", signed=True)
            reaped, status = posix.waitpid(abs(child), posix.WNOHANG if child < 0 else 0)
            control.sendall((status if reaped else -1).to_bytes(INT_BYTES, "little", signed=True))
            continue

        child = posix.fork()
        for target, stream in enumerate(memoryview(ancillary[0][2]).cast("i")):
            if child == 0:
                posix.dup2(stream, target)
            posix.close(stream)
        if child == 0:
            return control.close()

        # The child gets its first request, and thus forks, only after this response.
        posix.setpgid(child, child)
        control.sendall(child.to_bytes(INT_BYTES, "little"))


def read_request() -> dict[str, Any]:
    """Waits for the request to start a program."""
    line = b""
    while not line.endswith(b"\n"):
        line += posix.read(0, 1 << 16) or posix._exit(0)
    return json.loads(line[len(START) :])
