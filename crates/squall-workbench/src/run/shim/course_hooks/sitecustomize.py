"""Installs the hooks that squall has asked for."""

import os
import sys


def install() -> None:
    # The package stays importable after its directory has left the path.
    __import__("squall_hooks")

    # Run the file of the same name that this one hides, such as the shim's.
    folder = os.path.dirname(os.path.abspath(__file__))
    sys.path[:] = [entry for entry in sys.path if os.path.abspath(entry) != folder]
    this = sys.modules.pop("sitecustomize")
    try:
        __import__("sitecustomize")
    except ImportError:
        sys.modules["sitecustomize"] = this

    if log := os.environ.get("SQUALL_SYNC_LOG"):
        from squall_hooks import syncs

        syncs.install(log)
    if setting := os.environ.get("SQUALL_FAST_CLOCK"):
        from squall_hooks import clock

        offset_us, path = setting.split(" ", 1)
        clock.install(int(offset_us), path)


install()
