"""Prints Python's native modules, and the functions of those that concern time, randomness, files,
sockets or threads."""

import _socket
import importlib
import json
import os
import sys

LISTED_MODULES = "_random _signal _socket _thread fcntl posix resource select time"


def functions_of(owner):
    return [
        name
        for name, member in vars(owner).items()
        if callable(member) and not name.startswith("__")
        if not (isinstance(member, type) and issubclass(member, (BaseException, tuple)))
    ]


natives = {name: functions_of(importlib.import_module(name)) for name in LISTED_MODULES.split()}
natives["_socket.socket"] = functions_of(_socket.socket)

libraries = os.listdir(os.path.join(os.path.dirname(os.__file__), "lib-dynload"))
modules = {*sys.builtin_module_names, *(name.partition(".")[0] for name in libraries)}
# CPython uses the others only to test itself.
natives["modules"] = [it for it in modules if not it.lstrip("_").startswith(("test", "xx"))]
print(json.dumps(natives))
