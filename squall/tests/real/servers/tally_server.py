"""A counter in a threaded server. The first argument chooses its mistake, if any."""

from __future__ import annotations

import contextlib
import os
import socket
import sys
import threading
import time
import traceback

MISTAKE = sys.argv[1]
FILE = os.path.join(sys.argv[2], "count")
SAVE_DELAY = 2

count_lock = threading.Lock()
update_lock = contextlib.nullcontext() if MISTAKE == "locks-twice" else threading.Lock()
setup_lock = contextlib.nullcontext() if MISTAKE == "prepares-unlocked" else threading.Lock()
save_requested = threading.Event()
cache: dict[str, str] = {}
with open(FILE) as saved:
    count = int(saved.read() or 0)


def prepare() -> None:
    with setup_lock:
        if not cache:
            time.sleep(0.05)
            if cache:
                raise LookupError("prepared twice")
            cache["state"] = "ready"


def get() -> int:
    with count_lock:
        return count


def put(value: int) -> None:
    global count
    with count_lock:
        count = value


def save_later() -> None:
    while save_requested.wait():
        time.sleep(SAVE_DELAY)
        save_requested.clear()
        with open(FILE + ".tmp", "w") as file:
            file.write(str(get()))
            if MISTAKE != "saves-without-sync":
                file.flush()
                os.fsync(file.fileno())
        os.rename(FILE + ".tmp", FILE)


def respond(method: bytes) -> tuple[int, str]:
    try:
        prepare()
    except LookupError:
        traceback.print_exc()
        return 500, "{}"

    if method == b"POST":
        with update_lock:
            put(get() + 1)
        save_requested.set()
    return 200, f'{{"count": {get()}}}'


def serve() -> None:
    while True:
        with listener.accept()[0] as link, contextlib.suppress(OSError):
            if request := link.recv(4096):
                status, body = respond(request.split()[0])
                head = f"HTTP/1.0 {status} X\r\nContent-Length: {len(body)}\r\n\r\n"
                link.sendall((head + body).encode())


listener = socket.create_server(("0.0.0.0", 8000), backlog=64)
for _ in range(4):
    threading.Thread(target=serve).start()
save_later()
