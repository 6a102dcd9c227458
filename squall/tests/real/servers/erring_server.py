"""A forum whose argument chooses how `POST /POST_ID` goes wrong, or only seems to."""

from __future__ import annotations

import contextlib
import os
import socket
import sys
import threading
import time
import traceback

BEHAVIOR = sys.argv[1]
ERROR_PAGE = "<!doctype html>\n<html>\n<title>Server Error (500)</title>\n<p>Sorry</p></html>"
STARTED = time.monotonic()
posts: set[str] = set()
first_repeat = threading.Lock()


def log_exception(heading: str) -> None:
    os.write(2, f"{heading}\n{traceback.format_exc()}".encode())


def create_post(post: str) -> None:
    if post not in posts:
        time.sleep(0.03)
        if post in posts and BEHAVIOR != "correct":
            raise LookupError(f"duplicate post {post}")
        posts.add(post)


def send_mail() -> None:
    raise ValueError("no address")


def handle(post: str) -> int:
    if BEHAVIOR == "forbids":
        os.write(2, b"Forbidden (CSRF cookie not set.)\n")
        return 403
    if BEHAVIOR == "has-bad-gateway":
        return 502
    if BEHAVIOR == "starts-late":
        return 200 if time.monotonic() > STARTED + 0.5 else 500
    if BEHAVIOR == "fails-after-restart":
        return 500 if has_restarted else 200

    if BEHAVIOR == "conflicts" and post in posts:
        return 409
    if BEHAVIOR in ("hangs", "stalls") and post in posts and first_repeat.acquire(blocking=False):
        time.sleep(3600 if BEHAVIOR == "hangs" else 5)
    if BEHAVIOR == "disconnects" and post in posts and first_repeat.acquire(blocking=False):
        return 0
    if BEHAVIOR == "fails-on-repeats" and post in posts:
        raise KeyError(post)
    if BEHAVIOR == "fails-in-thread" and post in posts:
        threading.Thread(target=send_mail).start()
    if BEHAVIOR in ("correct", "races"):
        try:
            send_mail()
        except ValueError:
            log_exception("will send the mail later")

    if BEHAVIOR.startswith("races") or BEHAVIOR == "correct":
        create_post(post)
    posts.add(post)
    return 200


def serve(link: socket.socket) -> None:
    with link, contextlib.suppress(OSError):
        # A connection without a request, as from a probe of the port, ends this thread.
        path = link.recv(4096).split()[1].decode()
        try:
            status = handle(path[1:])
        except LookupError:
            status = 500
            if BEHAVIOR != "races-silently":
                log_exception(f"Internal Server Error: {path}")
        if status == 0:
            return
        body = ERROR_PAGE if status == 500 else "{}"
        link.sendall(f"HTTP/1.0 {status} X\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())


marker = os.path.join(sys.argv[2], "started")
has_restarted = os.path.exists(marker)
open(marker, "w").close()
listener = socket.create_server((sys.argv[3], int(sys.argv[4])), backlog=64)
while True:
    threading.Thread(target=serve, args=(listener.accept()[0],)).start()
