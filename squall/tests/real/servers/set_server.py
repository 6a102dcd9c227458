"""A grow-only set behind HTTP. The arguments are how it stores elements, and how it behaves."""

import ctypes
import json
import os
import socket
import sys
import threading
import time
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

STORAGE, BEHAVIOR = sys.argv[1:3]
NAME = os.environ["NAME"]
# All nodes share the file `shared` in the working directory.
FILE = Path("shared") if STORAGE in ("shared", "outside") else Path(os.environ["DATA"], "set")
LOCK = threading.Lock()
# With a backlog, the time at which each element becomes visible.
DUE = []


def load():
    lines = FILE.read_bytes().split(b"\n") if FILE.exists() else [b""]
    if lines[-1] and STORAGE == "append":
        sys.exit(f"FATAL: the log ends with the partial record {lines[-1]}")
    return [int(line) for line in lines[:-1] if line.strip().isdigit()]


def store(element):
    record = b"%15d\n" % element
    if STORAGE.startswith("rename"):
        new = FILE.with_name("new")
        with new.open("wb") as file:
            file.write((FILE.read_bytes() if FILE.exists() else b"") + record)
            file.flush()
            os.fsync(file.fileno())
        new.rename(FILE)
        if STORAGE == "rename-and-sync":
            directory = os.open(FILE.parent, os.O_RDONLY)
            os.fsync(directory)
            os.close(directory)
        return
    flags = os.O_DSYNC if STORAGE == "dsync" else 0
    log = os.open(FILE, os.O_WRONLY | os.O_CREAT | os.O_APPEND | flags)
    os.write(log, record)
    if STORAGE == "append":
        os.fsync(log)
    elif STORAGE == "background":
        threading.Thread(target=os.fsync, args=[os.dup(log)]).start()
    elif STORAGE == "syncfs":
        ctypes.CDLL(None).syncfs(log)
    elif STORAGE == "sync":
        os.sync()
    elif STORAGE == "dsync-header":
        header = os.open(FILE, os.O_WRONLY | os.O_DSYNC)
        os.pwrite(header, os.pread(os.open(FILE, os.O_RDONLY), 1, 0), 0)
        os.close(header)
    os.close(log)


def respond(method, path, body):
    if path == "/leader":
        return (200 if NAME == "n2" else 404), None
    if NAME != "n1" and BEHAVIOR == "refuse":
        return 421, "ask the leader"
    if NAME != "n1" and BEHAVIOR.startswith("http"):
        return 307, None
    if BEHAVIOR == "wall-clock":
        time.sleep(0.001)
        print("skew", round((time.time() - time.monotonic() - ORIGIN) / 60))
    if method == "GET" and BEHAVIOR == "backlog":
        return 200, {"set": load()[: sum(due < time.monotonic() for due in DUE)]}
    if method == "GET":
        return 200, {"set": load()}
    if BEHAVIOR == "odd-only" and int(body) % 2 == 0:
        return 200, {"error": {"code": 7}}
    if BEHAVIOR == "slow-start" and time.monotonic() < STARTED + 8:
        return 200, {"error": {"code": 7}}
    if BEHAVIOR == "discard-late" and int(body) >= 10**9:
        return 200, {}
    if BEHAVIOR != "reply-first":
        store(int(body))
    if BEHAVIOR == "backlog":
        DUE.append(max([time.monotonic(), *DUE[-1:]]) + 0.08)
    return 200, {}


class Handler(BaseHTTPRequestHandler):
    def serve(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with LOCK:
            status, result = respond(self.command, self.path, body)
        self.send_response_only(status)
        self.send_header("Location", BEHAVIOR + self.path)
        self.end_headers()
        self.wfile.write(json.dumps(result).encode())
        if BEHAVIOR == "reply-first" and self.command == "POST":
            self.connection.shutdown(socket.SHUT_WR)
            store(int(body))

    do_GET = do_POST = serve


def watch_n1():
    """Holds an idle connection to n1, and reports if it ends."""
    while True:
        with suppress(OSError):
            link = socket.create_connection(("n1", 8000))
            break
        time.sleep(0.05)
    print("connected")
    with suppress(OSError):
        link.recv(1)
    print("disconnected")


STARTED = time.monotonic()
ORIGIN = time.time() - time.monotonic()
load()
print("started")
if BEHAVIOR == "watch" and NAME == "n2":
    threading.Thread(target=watch_n1, daemon=True).start()
ThreadingHTTPServer.request_queue_size = 64
ThreadingHTTPServer(("0.0.0.0", 8000), Handler).serve_forever()
