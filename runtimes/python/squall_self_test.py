"""Asks squall whether a feature works on a version of Python that it does not list."""

import os
import sys


def find_failure(feature, squall):
    # type: (str, str) -> str
    """Returns the reason why the feature cannot be used, or else nothing."""
    if not squall:
        return "only the squall command can test it"

    # `subprocess` would import modules before the shim has replaced their functions.
    output, childs_end = os.pipe()
    streams = [
        (os.POSIX_SPAWN_OPEN, 0, os.devnull, os.O_RDONLY, 0),
        (os.POSIX_SPAWN_DUP2, childs_end, 1),
        (os.POSIX_SPAWN_DUP2, childs_end, 2),
    ]
    command = [squall, "__self-test", "python", feature, sys.executable]
    child = os.posix_spawn(squall, command, os.environ, file_actions=streams)
    os.close(childs_end)
    with open(output, encoding="utf-8", errors="replace") as printed:
        reason = " ".join(printed.read().split())
    _, status = os.waitpid(child, 0)
    return reason or ("the self-test was interrupted" if status else "")
