"""Performs one call, and describes everything that it has done."""

import contextlib
import copy
import io
import os
import shutil
import socket
import stat

from calls import DIR_FD, FD, SOCKET_FD, connected

# The functions that return descriptors, whose numbers differ between runs.
OPENING = ("dup", "open", "pipe", "pipe2")

_pristine = None


def describe(value, varies, numbers):
    """`numbers` has the name of each descriptor that the test has passed."""
    if isinstance(value, BaseException):
        text = numbers.get(value.args[0], value) if isinstance(value, KeyError) else value
        return f"{type(value).__name__} {text}"
    if isinstance(value, (io.IOBase, socket.socket)):
        with value:
            settings = ("mode", "encoding", "line_buffering", "family", "type")
            return [type(value).__name__.replace("FileIO", "File")] + [
                str(getattr(value, name, None)) for name in settings
            ]
    if isinstance(value, os.stat_result):
        return [value.st_mode, value.st_size]
    if isinstance(value, os.DirEntry):
        return value.name
    if hasattr(value, "__next__"):
        return sorted(describe(item, varies, numbers) for item in value)
    if type(value) in (list, tuple):
        items = [describe(item, varies, numbers) for item in value]
        return sorted(items, key=str) if isinstance(value, list) else items
    if varies:
        return [type(value).__name__, len(value) if isinstance(value, bytes) else None]
    return repr(value)


def list_files(directory="."):
    files = []
    for name in sorted(os.listdir(directory)):
        path = f"{directory}/{name}"
        mode = os.lstat(path).st_mode
        files.append(f"{path} {mode:o}")
        if stat.S_ISDIR(mode):
            files += list_files(path)
        elif stat.S_ISREG(mode) and mode & stat.S_IRUSR:
            with open(path, "rb") as file:
                files.append(repr(file.read()))
    return files


def take_changes():
    """Returns the files if they differ from the initial ones, and restores those."""
    global _pristine
    files = list_files()
    if files == _pristine:
        return []

    for name in os.listdir("."):
        (shutil.rmtree if stat.S_ISDIR(os.lstat(name).st_mode) else os.remove)(name)
    os.makedirs("dir/empty")
    for path, text in (("dir/inner.txt", "inner"), ("file", "contents")):
        with open(path, "w") as file:
            file.write(text)
    os.symlink("file", "link")
    _pristine = _pristine or list_files()
    return files


def perform(call, args, kwargs, ignores_wording):
    """Returns a text that is equal for two calls if a program cannot tell their effects apart."""
    openers = {
        FD: lambda: os.open("file", os.O_RDWR),
        DIR_FD: lambda: os.open("dir", os.O_RDONLY),
        SOCKET_FD: lambda: connected().detach(),
    }
    numbers = {}

    def resolve(argument):
        if isinstance(argument, list):
            return [resolve(item) for item in argument]
        if isinstance(argument, str) and argument in openers:
            number = openers[argument]()
            numbers[number] = argument
            return number
        return copy.copy(argument) if isinstance(argument, bytearray) else argument

    args = [resolve(argument) for argument in args]
    kwargs = {name: resolve(argument) for name, argument in kwargs.items()}
    owner = call.create() if call.create else call.owner
    opens = call.name in OPENING and call.label.startswith(("os", "_socket"))
    try:
        result = getattr(owner, call.name)(*args, **kwargs)
        outcome = ["returned", describe(result, call.varies or opens or call.name == "select", {})]
        if opens:
            numbers.update(dict.fromkeys(result if isinstance(result, tuple) else [result], ""))
    except Exception as error:  # noqa: BLE001
        outcome = ["raised", type(error) if ignores_wording else describe(error, False, numbers)]

    outcome.append([repr(argument) for argument in args if isinstance(argument, bytearray)])
    for number in numbers:
        with contextlib.suppress(OSError):
            os.close(number)
    if call.create and hasattr(owner, "close"):
        owner.close()
    if call.has_files:
        outcome.append(take_changes())
    return str(outcome)
