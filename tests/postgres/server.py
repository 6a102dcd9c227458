"""Runs a temporary PostgreSQL server from Debian's packages."""

from __future__ import annotations

import os
import pwd
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.ports import free_port
from harness.recording import LOOPBACK, TIMEOUT_SECONDS

SETTINGS = {
    "listen_addresses": LOOPBACK,
    "unix_socket_directories": "",
    "fsync": "off",
    "TimeZone": "UTC",
    "logging_collector": "on",
    "log_destination": "jsonlog",
    "log_filename": "server.log",
    "log_rotation_age": "0",
    "log_statement": "all",
    # `precedes_execution` reads the process title.
    "update_process_title": "on",
}


@contextmanager
def run_server(directory: Path) -> Iterator[int]:
    """Yields the port of a new server. Its log is complete once the context has ended."""
    installations = Path("/usr/lib/postgresql").glob("*/bin/postgres")
    postgres = max(installations, key=lambda it: float(it.parts[-3]), default=None)
    if postgres is None:
        sys.exit("PostgreSQL is not installed in /usr/lib/postgresql")

    # PostgreSQL refuses to run as root.
    options: dict[str, Any] = {"cwd": directory}
    if os.geteuid() == 0:
        user = pwd.getpwnam("nobody")
        os.chown(directory, user.pw_uid, user.pw_gid)
        options.update(user=user.pw_uid, group=user.pw_gid, extra_groups=[])

    initdb = [str(postgres.with_name("initdb")), "--auth=trust", "--username=postgres"]
    initdb += ["--encoding=UTF8", "--locale=C", "--no-sync", "data"]
    subprocess.run(initdb, check=True, stdout=subprocess.DEVNULL, **options)

    port = free_port()
    command = [str(postgres), "-D", "data", "-p", str(port)]
    command += [f"--{name}={value}" for name, value in SETTINGS.items()]

    # The server reports readiness with the sd_notify protocol, so nothing has to poll.
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notifications:
        path = directory / "notify"
        notifications.bind(str(path))
        notifications.settimeout(TIMEOUT_SECONDS)
        path.chmod(0o666)
        options["env"] = {"NOTIFY_SOCKET": str(path)}

        server = subprocess.Popen(command, stderr=subprocess.PIPE, text=True, **options)
        try:
            while b"READY=1" not in notifications.recv(4096):
                pass
            yield port
        finally:
            # The log collector outlives the server, and holds this pipe until it has finished.
            server.send_signal(signal.SIGINT)
            _, errors = server.communicate(timeout=TIMEOUT_SECONDS)
            if server.returncode != 0:
                print(errors, file=sys.stderr)
