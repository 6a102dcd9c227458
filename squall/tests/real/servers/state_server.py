"""A counter that saves `state.json` in its working directory before it responds.

Usage: state_server.py synced | unsynced | only-logs
"""

import contextlib
import json
import os
import socket
import sys

MODE = sys.argv[1]
TEMPORARY = f"{socket.gethostname()}.tmp"


def save(count: int) -> None:
    with open(TEMPORARY, "w") as file:
        json.dump({"count": count}, file)
        if MODE == "synced":
            file.flush()
            os.fsync(file.fileno())
    os.rename(TEMPORARY, "state.json")
    if MODE == "synced":
        sync_directory()


def sync_directory() -> None:
    directory = os.open(".", os.O_RDONLY)
    os.fsync(directory)
    os.close(directory)


# A process that was killed may have renamed the file without syncing the directory.
sync_directory()
with open("state.json") as saved:
    count = json.loads(saved.read() or "{}").get("count", 0)

listener = socket.create_server(("0.0.0.0", 8000), backlog=64)
while True:
    with listener.accept()[0] as link, contextlib.suppress(OSError):
        if request := link.recv(4096):
            with open("access.log", "ab") as log:
                log.write(request)
            if request.startswith(b"POST") and MODE != "only-logs":
                count += 1
                save(count)
            body = json.dumps({"count": count})
            link.sendall(f"HTTP/1.0 200 OK\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
