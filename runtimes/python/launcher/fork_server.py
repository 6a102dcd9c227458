"""Starts copies of a Python script by forking: fork_server.py SCRIPT [ARG...].

The server imports squall's library and the standard modules that the script needs. It compiles the
script's own modules but never runs them, so each copy starts with their initial state. It then
forks a launcher for each node. template.rs and launcher.rs describe the protocols. In a hunt, the
copies run without a further fork if squall_reuse.py finds that safe.
"""

from __future__ import annotations

import dis
import gc
import importlib
import os
import posix  # a shim replaces some functions of `os`
import sys
import types
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader

from squall_forks import fork_children, read_request

IS_HUNT = "SQUALL_HUNT" in os.environ
if IS_HUNT:
    import ast

    import squall_coverage
    import squall_reuse

COMPILED: dict[str, types.CodeType] = {}  # the script's own top-level modules, by name
TREES: list[ast.Module] = []  # the script and those modules, apart from the library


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


class PreloadEscapeError(BaseException):
    """An import did something that the shim cannot simulate. No library handles this error."""


def refuse_escape(reason: str) -> None:
    raise PreloadEscapeError(reason)


def preload(name: str) -> None:
    """Imports a standard module. The shim would report an escape on streams that nobody reads."""
    channel = sys.modules.get("squall_shim.channel")
    if not channel:
        importlib.import_module(name)
        return

    escape, vars(channel)["escape"] = channel.escape, refuse_escape
    try:
        importlib.import_module(name)
    finally:
        vars(channel)["escape"] = escape


def is_standard(name: str) -> bool:
    """Returns whether a top-level module belongs to the standard library."""
    if hasattr(sys, "stdlib_module_names"):
        return name in sys.stdlib_module_names
    # That list is new in Python 3.10, and macOS ships 3.9.
    library = os.path.dirname(os.__file__)
    directories = [library, os.path.join(library, "lib-dynload")]
    is_built_in = name in sys.builtin_module_names
    return is_built_in or bool(name and PathFinder.find_spec(name, directories))


def compile_file(path: str) -> types.CodeType:
    # The library's bytecode may be cached. Other files change too quickly for that cache's check.
    if os.path.basename(path) == "squall.py":
        code = SourceFileLoader("squall", path).get_code("squall")
        assert code, "a source file has code"
        return code

    with open(path, "rb") as file:
        source: bytes | ast.Module = file.read()
    if IS_HUNT:
        source = ast.parse(source, path)
        squall_coverage.instrument(source, os.path.basename(path))
        TREES.append(source)
    return compile(source, path, "exec", dont_inherit=True)


def prepare(path: str) -> types.CodeType:
    """Compiles a file, and prepares the modules that it imports at its top level."""
    code = compile_file(path)
    names = [it.argval for it in dis.get_instructions(code) if it.opname == "IMPORT_NAME"]
    for name in names:
        own = os.path.join(sys.path[0], name + ".py")
        try:
            if os.path.isfile(own) and name not in COMPILED:
                COMPILED[name] = code  # ends import cycles
                COMPILED[name] = prepare(own)
            elif is_standard(name.split(".")[0]):
                preload(name)
        except (ImportError, SyntaxError, PreloadEscapeError):
            COMPILED.pop(name, None)  # the copy reports the error, if it gets that far
    return code


def apply_request() -> str:
    """Waits for a request, applies its environment, and returns its working directory."""
    request = read_request()
    # Changing the environment here saves each child from copying the pages that it touches.
    os.environ.update(request["env"])
    return request["cwd"]


def fork_for_each_request() -> str:
    """Returns the working directory, in the child only."""
    while True:
        cwd = apply_request()
        child = os.fork()
        if child == 0:
            return cwd
        os.waitpid(child, 0)
        posix.write(1, b"#squall ended\n")


def main() -> None:
    del sys.argv[0]
    sys.path[0] = os.path.dirname(os.path.realpath(sys.argv[0]))
    code = prepare(sys.argv[0])
    if IS_HUNT:
        squall_coverage.start()
    sys.meta_path.insert(0, CompiledLoader)  # type: ignore[arg-type]
    sys.modules["squall_fork_server"] = sys.modules["__main__"]  # keeps these globals alive
    # Older copies of the library read their environment only on import.
    is_preloaded = "squall" in COMPILED and "_begin_incarnation" in COMPILED["squall"].co_names
    shim = sys.modules.get("squall_shim")
    library = importlib.import_module("squall") if is_preloaded and not shim else None
    is_reusable = IS_HUNT and squall_reuse.is_reusable(TREES, COMPILED)
    names = squall_reuse.mentioned_names(TREES) if is_reusable else set()
    TREES.clear()

    def run_copy(cwd: str, pid: int) -> None:
        os.chdir(cwd)
        if syncs := sys.modules.get("squall_hooks.syncs"):
            syncs.begin(os.environ["SQUALL_SYNC_LOG"])
        if shim:
            shim.escapes.allows_fork = False
            shim.begin()
        elif library:
            library._begin_incarnation()
        posix.write(1, b"#squall started %d\n" % pid)
        script = sys.modules["__main__"] = types.ModuleType("__main__")
        script.__file__ = sys.argv[0]
        exec(code, vars(script))  # noqa: S102

    gc.freeze()  # so that collections neither scan nor copy the server's pages
    if shim:
        shim.escapes.allows_fork = True
    fork_children()

    if library and is_reusable:
        own_modules = {"__main__", *COMPILED} - {"squall"}
        squall_reuse.serve(library, own_modules, names, lambda: run_copy(apply_request(), 0))
        return
    run_copy(fork_for_each_request(), posix.getpid())


main()
