"""Starts copies of a Python server by forking: server_template.py SCRIPT [ARG...].

The shim is installed, but has not begun. The template imports the script's libraries, as far as
that has no effect that would differ between servers. It compiles the project's own modules but
never runs them. template.rs and servers.rs describe the protocols.
"""

from __future__ import annotations

import gc
import os
import posix
import random
import sys
import types

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any, NoReturn

service: Any = sys.modules["squall_service"]
shim: Any = sys.modules["squall_shim"]
loader_class: Any = sys.modules["_frozen_importlib_external"].SourceFileLoader

STARTED = b"#squall started\n"
# The exit code of a failed preload is one more than the number of imports that have succeeded.
LIBRARIES_MAX = 250
LIBRARY_FOLDERS = (os.path.dirname(os.__file__) + "/", os.path.dirname(service.__path__[0]) + "/")


class Preload:
    """Imports libraries, and exits if one depends on the server that imports it."""

    def __init__(self) -> None:
        self._count = 0
        self._is_active = False
        self._initial_variables = dict(os.environ)
        self._read_variables: set[str] = set()
        # The generators that the libraries have created without a seed, and their initial states.
        self._generators: list[tuple[random.Random, object]] = []
        self._random_state = _random_state()
        self._undos: list[Callable[[], None]] = []

    def run(self, libraries: list[tuple[str, list[str]]]) -> None:
        self._is_active = True
        self._watch(os, "getpid", self._give_up)
        self._watch(service.channel, "_exchange", self._give_up)
        self._watch(service.addresses, "get_host_name", self._check_caller("platform"))
        # Each reading of a clock counts as a spin.
        self._watch(shim.scheduler, "spin", self._check_caller("logging"))
        self._watch(type(os.environ), "__getitem__", lambda _, it: self._read_variables.add(it))
        self._watch_generators()

        for module, names in libraries:
            known = set(sys.modules)
            try:
                __import__(module, fromlist=names)
            except BaseException:  # noqa: BLE001
                self._give_up()
            is_library = all(_is_library(sys.modules[it]) for it in set(sys.modules) - known)
            if not is_library or self._has_drawn():
                self._give_up()
            self._count += 1
        self._is_active = False
        for undo in self._undos:
            undo()

    def apply_variables(self, variables: dict[str, str]) -> None:
        """Replaces the environment, or exits if a library has read a variable that differs."""
        initial = self._initial_variables
        if any(variables.get(name) != initial.get(name) for name in self._read_variables):
            posix._exit(0)
        for name in initial.keys() - variables.keys():
            os.environ.pop(name, None)
        os.environ.update({name: it for name, it in variables.items() if initial.get(name) != it})

    def reseed_generators(self) -> None:
        for generator, _ in self._generators:
            generator.seed()

    def _has_drawn(self) -> bool:
        is_unused = all(generator.getstate() == state for generator, state in self._generators)
        return not is_unused or _random_state() != self._random_state

    def _watch_generators(self) -> None:
        """aiohttp, for one, creates a generator on import. Each server seeds it again."""
        real_seed = random.Random.seed

        def seed(generator: random.Random, a: Any = None, version: int = 2) -> None:
            if self._has_drawn():
                self._give_up()
            real_seed(generator, a, version)
            if a is None:
                self._generators.append((generator, generator.getstate()))
                self._random_state = _random_state()

        random.Random.seed = seed  # type: ignore[assignment]
        self._undos.append(lambda: setattr(random.Random, "seed", real_seed))

    def _watch(self, owner: object, name: str, notice: Callable[..., object]) -> None:
        real = getattr(owner, name)

        def watched(*args: Any) -> Any:
            if self._is_active:
                notice(*args)
            return real(*args)

        setattr(owner, name, watched)
        self._undos.append(lambda: setattr(owner, name, real))

    def _check_caller(self, allowed: str) -> Callable[..., None]:
        """`forget_template` corrects what these modules have kept."""

        def check(*_: object) -> None:
            frame = sys._getframe(2)
            while frame.f_back and frame.f_globals["__name__"].startswith("squall_"):
                frame = frame.f_back
            if frame.f_globals["__name__"] != allowed:
                self._give_up()

        return check

    def _give_up(self, *_: object) -> NoReturn:
        posix._exit(self._count + 1)


def _random_state() -> object:
    return shim.randomness._source.getstate(), random.getstate()


def _is_library(module: object) -> bool:
    path = getattr(module, "__dict__", {}).get("__file__")
    return not path or path.startswith(LIBRARY_FOLDERS) or "-packages/" in path


def preload(libraries: list[tuple[str, list[str]]]) -> Preload:
    """Returns in a new process, which has imported as many of the libraries as possible."""
    while child := posix.fork():
        code = os.waitstatus_to_exitcode(posix.waitpid(child, 0)[1])
        if not 0 < code <= len(libraries):
            posix._exit(0)
        libraries = libraries[: code - 1]

    loaded = Preload()
    loaded.run(libraries)
    return loaded


def use_compiled(compiled: dict[tuple[str, bytes], types.CodeType]) -> None:
    """A project's directory often has no cache of bytecode."""
    compile_source = loader_class.source_to_code
    loader_class.source_to_code = lambda loader, source, path, *args, **options: (
        compiled.get((path, source)) or compile_source(loader, source, path, *args, **options)
    )


def forget_template() -> None:
    """Corrects the time and the host name that standard modules have kept."""
    if logging := sys.modules.get("logging"):
        now = shim.scheduler.now + shim.scheduler.wall_offset
        vars(logging)["_startTime"] = now if isinstance(logging._startTime, int) else now / 1e9
    if platform := sys.modules.get("platform"):
        vars(platform)["_uname_cache"] = None


def run_script(path: str, compiled: dict[tuple[str, bytes], types.CodeType]) -> None:
    """An exception has the same traceback as without a template."""
    script = sys.modules["__main__"] = types.ModuleType("__main__")
    vars(script).update(__file__=path, __cached__=None, __loader__=loader_class("__main__", path))
    with open(path, "rb") as file:
        source = file.read()
    try:
        code = compiled.get((path, source)) or compile(source, path, "exec", dont_inherit=True)
        exec(code, vars(script))  # noqa: S102
    except Exception as error:  # noqa: BLE001
        traceback = error.__traceback__ and error.__traceback__.tb_next
        sys.excepthook(type(error), error.with_traceback(traceback), traceback)
        raise SystemExit(1) from None


def main() -> None:
    del sys.argv[0]
    path = os.path.join(posix.getcwd(), sys.argv[0])

    # The server must not find the template's own modules among those that are loaded.
    loaded_modules = set(sys.modules)
    import squall_forks
    import squall_imports

    for name in set(sys.modules) - loaded_modules:
        del sys.modules[name]
    sys.modules["squall_template"] = sys.modules["__main__"]  # keeps these globals alive
    sys.path[0] = os.path.dirname(os.path.realpath(path))
    imports = squall_imports.Imports(path)

    fork_reason = service.escapes.REASONS.pop("os.fork")
    loaded = preload(imports.libraries[:LIBRARIES_MAX])
    if not imports.has_syntax_error:
        use_compiled(imports.compiled)
    gc.freeze()  # so that collections neither scan nor copy the template's pages
    squall_forks.fork_children(service.real_sockets.HarmlessSocket)

    service.escapes.REASONS["os.fork"] = fork_reason
    request = squall_forks.read_request()
    loaded.apply_variables(request["env"])
    sys.argv[:] = request["args"]
    posix.write(0, STARTED)
    service.begin()
    loaded.reseed_generators()
    forget_template()
    run_script(path, imports.compiled)


main()
