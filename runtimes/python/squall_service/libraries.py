"""Adapts some modules when the program imports them, so that the shim need not import them."""

from __future__ import annotations

import io
import os
import sys
import types

from squall_shim import randomness
from squall_shim.arguments import replace_result

from . import escapes, identities

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

# Native event loops that are interchangeable with asyncio's. `stand_in_loop.py` replaces them.
NATIVE_LOOPS = ("uvloop", "zuvloop")
STANDARD_LIBRARY = os.path.dirname(os.__file__) + "/"
LIBRARY_PATH = ("/usr/local/lib", "/usr/lib/*-linux-*", "/usr/lib64", "/usr/lib", "/lib/*-linux-*")
READING_METHODS = ("peek", "read", "read1", "readinto", "readinto1", "readline")
WRITING_METHODS = ("flush", "write")


def _adapt_asyncio(module: Any) -> None:
    async def getaddrinfo(_loop: object, host: Any, port: Any, **hints: int) -> list:
        """A lookup is a single call, so it needs no thread."""
        await module.tasks.sleep(0)
        return module.socket.getaddrinfo(host, port, **hints)

    module.BaseEventLoop.getaddrinfo = getaddrinfo
    # Each step of a task looks up its loop several times, but nothing iterates over loops.
    module.BaseEventLoop.__hash__ = identities.real_hash


def _adapt_socket(module: Any) -> None:
    """The files of `makefile` hold a real lock while they block, on which no thread may wait."""
    module.io = types.SimpleNamespace(**vars(io))
    module.io.BufferedReader = _guarded(io.BufferedReader, (*READING_METHODS, "close"))
    module.io.BufferedWriter = _guarded(io.BufferedWriter, (*WRITING_METHODS, "close"))
    module.io.BufferedRWPair = _guarded(
        io.BufferedRWPair, (*READING_METHODS, "close"), (*WRITING_METHODS, "close")
    )


def _guarded(base: Any, *groups: tuple[str, ...]) -> type:
    """Returns a subclass in which each group of methods takes one of the scheduler's locks."""

    def guard(method: Callable, index: int) -> Callable:
        def guarded(self: Any, *args: Any) -> Any:
            with self._locks[index]:
                return method(self, *args)

        return guarded

    def initialize(self: Any, *args: Any) -> None:
        self._locks = [sys.modules["threading"].RLock() for _ in groups]
        base.__init__(self, *args)

    methods: dict[str, Callable] = {"__init__": initialize}
    for index, names in enumerate(groups):
        for name in names:
            methods[name] = guard(methods.get(name) or getattr(base, name), index)
    return type(base.__name__, (base,), methods)


def _adapt_ssl(module: Any) -> None:
    # OpenSSL has its own clock and random numbers, even when it works in memory.
    for name in ("wrap_bio", "wrap_socket"):
        escapes.refuse(module.SSLContext, name, "uses TLS")
    replace_result(module, "RAND_bytes", randomness.redraw)

    # No certificate is ever verified, and aiohttp loads the system's on import.
    module.SSLContext.set_default_verify_paths = lambda _context: None


def _adapt_shutil(module: Any) -> None:
    """Copies with ordinary writes, and thus alike on every system."""
    module._USE_CP_SENDFILE = module._USE_CP_COPY_FILE_RANGE = module._HAS_FCOPYFILE = False


def _adapt_library_search(module: Any) -> None:
    """On Linux, the real function runs `ldconfig`. Some packages call it when they are imported."""

    def find_library(name: str) -> str | None:
        import glob

        folders = [*filter(None, os.environ.get("LD_LIBRARY_PATH", "").split(":")), *LIBRARY_PATH]
        for folder in folders:
            if paths := glob.glob(f"{folder}/lib{glob.escape(name)}.so.*"):
                return os.path.basename(min(paths))
        return None

    if sys.platform == "linux":
        module.find_library = find_library


def _refusing(name: str, reason: str) -> Callable[[Any], None]:
    return lambda module: escapes.refuse(module, name, reason)


ADAPTERS: dict[str, Callable[[Any], None]] = {
    "_dbm": _refusing("open", "uses dbm"),
    "_gdbm": _refusing("open", "uses dbm"),
    "_interpreters": _refusing("create", "starts a subinterpreter"),
    "asyncio.base_events": _adapt_asyncio,
    "ctypes.util": _adapt_library_search,
    "resource": _refusing("getrusage", "reads its real resource usage"),
    "shutil": _adapt_shutil,
    "socket": _adapt_socket,
    "ssl": _adapt_ssl,
    "watchfiles._rust_notify": _refusing("RustNotify", "watches files in native code"),
}


class _AdaptingLoader:
    def __init__(self, loader: Any) -> None:
        self._loader = loader

    def __getattr__(self, name: str) -> Any:
        return getattr(self._loader, name)

    def exec_module(self, module: Any) -> None:
        module.__loader__ = module.__spec__.loader = self._loader
        self._loader.exec_module(module)
        ADAPTERS[module.__spec__.name](module)


class _Finder:
    @classmethod
    def find_spec(cls, name: str, path: Any = None, target: Any = None) -> Any:
        # aiohttp prefers this resolver, which opens native sockets, if it is installed.
        if name == "aiodns" and _is_being_imported("aiohttp.resolver"):
            raise ModuleNotFoundError(f"No module named {name!r}", name=name)
        if name not in ADAPTERS and name not in NATIVE_LOOPS:
            return None

        others: list[Any] = [finder for finder in sys.meta_path if finder is not cls]
        specs = (finder.find_spec(name, path, target) for finder in others)
        spec = next(filter(None, specs), None)
        if spec and name in NATIVE_LOOPS:
            from importlib.util import spec_from_file_location

            stand_in = os.path.join(os.path.dirname(__file__), "stand_in_loop.py")
            return spec_from_file_location(name, stand_in)
        if spec:
            spec.loader = _AdaptingLoader(spec.loader)
        return spec


def _is_being_imported(name: str) -> bool:
    spec = getattr(sys.modules.get(name), "__spec__", None)
    return getattr(spec, "_initializing", False)


def _cache_bytecode() -> None:
    """PYTHONDONTWRITEBYTECODE protects the project, but compiling libraries takes a second."""
    loader_class = sys.modules["_frozen_importlib_external"].SourceFileLoader
    real_get_code = loader_class.get_code

    def get_code(loader: Any, name: str) -> Any:
        is_library = "/site-packages/" in loader.path or loader.path.startswith(STANDARD_LIBRARY)
        is_read_only = sys.dont_write_bytecode
        sys.dont_write_bytecode = is_read_only and not is_library
        try:
            return real_get_code(loader, name)
        finally:
            sys.dont_write_bytecode = is_read_only

    loader_class.get_code = get_code


def install() -> None:
    _cache_bytecode()
    sys.meta_path.insert(0, _Finder)
    for name, adapt in ADAPTERS.items():
        if sys.modules.get(name):
            adapt(sys.modules[name])
