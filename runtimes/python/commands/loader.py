"""Loads the hooks, and removes their traces from the environment and the import system.

This file shadows `encodings`, which Python imports even with -S, and also `sitecustomize`, in case
`encodings` is frozen into the interpreter. Every version of Python must be able to parse it.
"""

import posix
import sys

FOLDER = __file__.rpartition("/")[0]
OLDEST_VERSION = (3, 9)


def restore_variable(name, added):
    # type: (bytes, bytes) -> None
    """Removes the entry that the simulation has added to a variable."""
    entries = posix.environ.get(name, b"").split(b":")
    if added not in entries:
        return

    value = b":".join(entry for entry in entries if entry != added)
    if value:
        posix.putenv(name, value)
        posix.environ[name] = value
    else:
        posix.unsetenv(name)
        del posix.environ[name]


def install_hooks():
    # type: () -> None
    known_modules = set(sys.modules)
    is_read_only = sys.dont_write_bytecode
    sys.dont_write_bytecode = True
    sys.path.insert(0, FOLDER)
    try:
        __import__("squall_switches").install()
    finally:
        sys.path.remove(FOLDER)
        sys.dont_write_bytecode = is_read_only
        for name in set(sys.modules) - known_modules:
            del sys.modules[name]


def main():
    # type: () -> None
    # Python 2 needs `encodings` to encode a string.
    folder = bytes(bytearray(map(ord, FOLDER)))
    # A subinterpreter has the original path, but the restored environment.
    is_main_interpreter = folder in posix.environ.get(b"PYTHONPATH", b"")
    restore_variable(b"PYTHONPATH", folder)
    restore_variable(b"PYTHONFAULTHANDLER", b"squall")
    sys.path[:] = [entry for entry in sys.path if entry != FOLDER]

    if is_main_interpreter and sys.version_info >= OLDEST_VERSION:
        install_hooks()
    for path in list(sys.path_importer_cache):
        if path.startswith(FOLDER):
            del sys.path_importer_cache[path]

    # The import system returns whichever module has this name afterward. Python 2 clears the
    # globals of a module that has no references.
    _this = sys.modules.pop(__name__)
    __import__(__name__)


main()
