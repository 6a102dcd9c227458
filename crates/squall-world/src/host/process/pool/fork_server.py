"""Starts copies of a Python script by forking: fork_server.py SCRIPT [ARG...].

The server imports squall's library and the standard modules that the script needs. It compiles the
script's own modules but never runs them, so each copy starts with their initial state. launcher.rs
describes the protocol.
"""

from __future__ import annotations

import dis
import gc
import importlib
import json
import os
import posix  # a shim replaces some functions of `os`
import sys
import types
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader

START = b"#squall start "
COMPILED: dict[str, types.CodeType] = {}  # the script's own top-level modules, by name


class CompiledLoader(SourceFileLoader):
    """Imports the modules in COMPILED without reading any file."""

    @classmethod
    def find_spec(cls, name: str, *_: object) -> ModuleSpec | None:
        if name not in COMPILED:
            return None
        path = COMPILED[name].co_filename
        spec = ModuleSpec(name, cls(name, path), origin=path)
        spec.has_location = True
        return spec

    def get_code(self, fullname: str) -> types.CodeType:
        return COMPILED[fullname]


def is_standard(name: str) -> bool:
    """Returns whether a top-level module belongs to the standard library."""
    if hasattr(sys, "stdlib_module_names"):
        return name in sys.stdlib_module_names
    # That list is new in Python 3.10, and macOS ships 3.9.
    library = os.path.dirname(os.__file__)
    directories = [library, os.path.join(library, "lib-dynload")]
    is_built_in = name in sys.builtin_module_names
    return is_built_in or bool(name and PathFinder.find_spec(name, directories))


def prepare(path: str) -> types.CodeType:
    """Compiles a file, and prepares the modules that it imports at its top level."""
    with open(path, "rb") as file:
        code = compile(file.read(), path, "exec", dont_inherit=True)
    names = [it.argval for it in dis.get_instructions(code) if it.opname == "IMPORT_NAME"]
    for name in names:
        own = os.path.join(sys.path[0], name + ".py")
        try:
            if os.path.isfile(own) and name not in COMPILED:
                COMPILED[name] = code  # ends import cycles
                COMPILED[name] = prepare(own)
            elif is_standard(name.split(".")[0]):
                importlib.import_module(name)
        except (ImportError, SyntaxError):
            COMPILED.pop(name, None)  # the copy reports the error, if it gets that far
    return code


def serve() -> dict:
    """Forks for each request. Returns the request, in the child only."""
    while True:
        line = b""
        while not line.endswith(b"\n"):
            chunk = posix.read(0, 1 << 16)
            if not chunk:
                os._exit(0)
            line += chunk
        request = json.loads(line[len(START) :])
        # Changing the environment here saves each child from copying the pages that it touches.
        os.environ.update(request["env"])
        child = os.fork()
        if child == 0:
            return request
        os.waitpid(child, 0)
        posix.write(1, b"#squall ended\n")


def main() -> None:
    del sys.argv[0]
    sys.path[0] = os.path.dirname(os.path.realpath(sys.argv[0]))
    code = prepare(sys.argv[0])
    sys.meta_path.insert(0, CompiledLoader)  # type: ignore[arg-type]
    script = types.ModuleType("__main__")
    script.__file__ = sys.argv[0]
    # Older copies of the library read their environment only on import.
    is_preloaded = "squall" in COMPILED and "_begin_incarnation" in COMPILED["squall"].co_names
    shim = sys.modules.get("squall_shim")
    library = importlib.import_module("squall") if is_preloaded and not shim else None
    gc.freeze()  # so that a child's collections do not copy the server's pages
    if shim:
        shim.escapes.allows_fork = True
    request = serve()
    if request["cwd"]:
        os.chdir(request["cwd"])
    if shim:
        shim.escapes.allows_fork = False
        shim.begin()
    elif library:
        library._begin_incarnation()
    posix.write(1, b"#squall started %d\n" % posix.getpid())
    server, sys.modules["__main__"] = sys.modules["__main__"], script
    exec(code, vars(script))  # noqa: S102
    del server  # kept alive until now, because it holds this function's globals


main()
