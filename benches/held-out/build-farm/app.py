"""Admits workers to builds. Usage: app.py IP PORT.

A build has a few slots, and a worker holds one until its lease expires. Leases are kept only in
memory, so workers join again after a restart.
"""

import json
import logging
import sys
import threading
import time
from collections import defaultdict
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

SLOTS = 3
LEASE_SECONDS = 2.0
SWEEP_SECONDS = 0.5

logging.basicConfig(level=logging.INFO)
logger = logging.getLogger("build-farm")


class Build:
    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.deadlines: dict[str, float] = {}  # by worker


registry_lock = threading.Lock()
builds: defaultdict[str, Build] = defaultdict(Build)
active: set[str] = set()  # the builds that the sweeper visits


def find_build(name: str) -> Build:
    with registry_lock:
        return builds[name]


def mark_active(name: str) -> None:
    with registry_lock:
        active.add(name)


def join(name: str, worker: str) -> bool:
    """Grants or renews a lease. Returns False if all slots are taken."""
    build = find_build(name)
    with build.lock:
        if worker not in build.deadlines and len(build.deadlines) >= SLOTS:
            return False
        build.deadlines[worker] = time.monotonic() + LEASE_SECONDS
        logger.info("%s joined build %s", worker, name)
        mark_active(name)
    return True


def sweep() -> None:
    """Frees the slots whose leases have expired."""
    while True:
        time.sleep(SWEEP_SECONDS)
        now = time.monotonic()
        with registry_lock:
            for name in sorted(active):
                build = builds[name]
                with build.lock:
                    leases = build.deadlines.items()
                    build.deadlines = {worker: end for worker, end in leases if end > now}
                    if not build.deadlines:
                        active.remove(name)


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        _, _, name = self.path.split("/")
        build = find_build(name)
        with build.lock:
            workers = list(build.deadlines)
        self.respond(200, {"workers": workers})

    def do_PUT(self) -> None:
        _, _, name, _, worker = self.path.split("/")
        if join(name, worker):
            self.respond(200, {"lease_seconds": LEASE_SECONDS})
        else:
            self.respond(409, {"error": "all slots are taken"})

    def respond(self, status: int, body: object) -> None:
        data = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)


ip, port = sys.argv[1:]
threading.Thread(target=sweep, daemon=True).start()
ThreadingHTTPServer.request_queue_size = 128
ThreadingHTTPServer((ip, int(port)), Handler).serve_forever()
