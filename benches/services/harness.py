"""Processes and a private network for the benchmarks in this directory."""

from __future__ import annotations

import os
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager


def isolate() -> None:
    """Restarts this program in namespaces with only loopback, which end when it does."""
    if os.getpid() != 1:
        flags = ["--user", "--map-root-user", "--net", "--pid", "--fork", "--mount-proc"]
        os.execvp("unshare", ["unshare", *flags, "--kill-child", sys.executable, *sys.argv])
    os.environ["PATH"] += ":/usr/sbin"
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


@contextmanager
def running(*command: str, cwd: str | None = None) -> Iterator[subprocess.Popen[bytes]]:
    quiet = subprocess.DEVNULL
    process = subprocess.Popen(command, cwd=cwd, stdin=quiet, stdout=quiet, stderr=quiet)
    try:
        yield process
    finally:
        process.kill()
        process.wait()


def until(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 90
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError
        time.sleep(0.05)


def await_port(port: int) -> None:
    def is_open() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    until(is_open)
