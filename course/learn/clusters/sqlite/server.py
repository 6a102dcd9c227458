#!/usr/bin/env python3
"""Append-only lists in SQLite, behind an HTTP API with JSON bodies.

POST /txn  [["append", KEY, VALUE], ["r", KEY, null]]  200 with the reads filled in

Each request is one transaction. After status 500, its outcome is unknown.
"""

import json
import os
import sqlite3
import sys
import threading
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from socketserver import TCPServer
from typing import Any

SYNCHRONOUS_LEVELS = ("OFF", "NORMAL", "FULL", "EXTRA")
SYNCHRONOUS = os.environ.get("SYNCHRONOUS", "EXTRA")

# All threads share one connection, and hold the lock while they use it.
database = sqlite3.connect(
    Path(os.environ["DATA_DIR"], "lists.db"), isolation_level=None, check_same_thread=False
)
lock = threading.Lock()


def execute(steps: list[list[Any]]) -> list[list[Any]]:
    results = []
    with lock, database:  # Commits at the end, or rolls back after an exception.
        database.execute("BEGIN")
        for function, key, value in steps:
            if function == "append":
                database.execute("INSERT INTO items (key, value) VALUES (?, ?)", (key, value))
            elif function == "r":
                rows = database.execute("SELECT value FROM items WHERE key = ? ORDER BY id", (key,))
                value = [item for (item,) in rows]
            else:
                raise ValueError(f"unknown function {function}")
            results.append([function, key, value])
    return results


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self) -> None:
        with suppress(ConnectionError):  # Clients may disconnect at any time.
            super().handle()

    def do_POST(self) -> None:
        try:
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            self.respond(200, execute(json.loads(body)))
        except (OverflowError, TypeError, ValueError) as error:
            self.respond(400, {"error": f"invalid request: {error!r}"})
        except sqlite3.Error as error:
            print(f"transaction failed: {error}", file=sys.stderr, flush=True)
            self.respond(500, {"error": str(error)})

    def respond(self, status: int, result: object) -> None:
        payload = json.dumps(result).encode()
        self.send_response_only(status)  # Unlike send_response, this does not log the request.
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(payload)))
        self.end_headers()
        self.wfile.write(payload)


class Server(ThreadingHTTPServer):
    request_queue_size = 1024

    def server_bind(self) -> None:
        TCPServer.server_bind(self)  # Skips the reverse DNS lookup in HTTPServer.


if __name__ == "__main__":
    if SYNCHRONOUS not in SYNCHRONOUS_LEVELS:  # SQLite would silently accept a misspelling.
        sys.exit(f'SYNCHRONOUS must be one of {", ".join(SYNCHRONOUS_LEVELS)}, not "{SYNCHRONOUS}"')
    database.execute(f"PRAGMA synchronous = {SYNCHRONOUS}")
    database.execute("CREATE TABLE IF NOT EXISTS items (id INTEGER PRIMARY KEY, key, value)")
    database.execute("CREATE INDEX IF NOT EXISTS items_by_key ON items (key)")
    Server((os.environ.get("HOST", "127.0.0.1"), int(os.environ["PORT"])), Handler).serve_forever()
