"""Reads from stdin that end the turn where a process would block."""

from __future__ import annotations

import errno
import io
import types
from collections.abc import Callable, Generator
from typing import Any

from . import process

FILE_TYPES = (io.TextIOWrapper, io.BufferedReader, io.FileIO)
# Input arrives in whole lines, so these methods have consumed nothing when they find none.
REPEATABLE_METHODS = ("readline", "read1", "peek")


def is_stdin(file: Any) -> bool:
    if not isinstance(file, FILE_TYPES):
        return type(file).__module__ == "fileinput"
    try:
        return file.fileno() == 0
    except ValueError:  # it is closed, or has no descriptor
        return False


@types.coroutine
def next_turn() -> Generator[None, None, None]:
    yield


async def retry(read: Callable[..., Any], *args: Any) -> Any:
    """Repeats a read in each turn until it finds input."""
    kernel = process.current.kernel
    while True:
        kernel.canRetryRead = True
        try:
            return read(*args)
        except OSError as error:
            if error.errno != errno.EDEADLK:
                raise
        finally:
            kernel.canRetryRead = False
        await next_turn()


async def wait_for_end() -> None:
    while not process.current.kernel.isInputClosed:
        await next_turn()


async def read_input(prompt: object = "") -> Any:
    print(prompt, end="")
    return await retry(_input)


async def call_method(method: Any, *args: Any) -> Any:
    """Calls a method of a file for which `is_stdin` holds."""
    name = method.__name__
    if name in ("read", "readall", "readlines") and args in ((), (-1,), (None,)):
        await wait_for_end()
        return method(*args)

    is_single_read = name == "read" and (args == (1,) or isinstance(method.__self__, io.FileIO))
    if is_single_read or name in REPEATABLE_METHODS:
        return await retry(method, *args)
    return method(*args)


# A program may replace the built-in.
_input = input
