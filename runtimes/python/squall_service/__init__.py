"""Runs an ordinary Python server in virtual time, as `runtimes/services.md` specifies.

The clocks, random numbers, locks and scheduler are those of `squall_shim`. Sockets are calls to
squall, and files are real, but each change is reported. asyncio, `socket` and `io` stay as they
are: this package replaces the functions that they are built on.
"""

from __future__ import annotations

import os

import squall_shim.randomness
import squall_shim.threads

from . import (
    addresses,
    channel,
    clocks,
    escapes,
    file_objects,
    files,
    identities,
    libraries,
    pipes,
    polling,
    process,
    sockets,
    threads,
    turns,
)


def install() -> None:
    identities.install()
    clocks.install()
    squall_shim.randomness.install()
    squall_shim.threads.install()
    threads.install()
    turns.install()

    process.install()
    addresses.install()
    sockets.install()
    polling.install()

    # `pipes` handles the descriptors of sockets, and passes the others on to `files`.
    files.install()
    file_objects.install()
    pipes.install()

    escapes.install()
    libraries.install()
    if "SQUALL_TEMPLATE" not in os.environ:
        begin()


def begin() -> None:
    """Connects to the server's machine. A template leaves this to each of its children."""
    channel.connect()
    addresses.set_host_name(turns.start())
