"""The parts that both services use: a durable database, a JSON server and a JSON client."""

import json
import os
import sqlite3
import sys
import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from http.client import HTTPConnection, HTTPException
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from socketserver import ThreadingTCPServer
from typing import Any, Callable, Optional

Object = dict[str, Any]
# Turns the body of a request into the status and the body of its response.
Route = Callable[[Object], tuple[int, Object]]

BUGS = ["fresh-key", "late-outbox", "stock-race", "ignore-request-id"]
BUG = os.environ.get("BUG", "")
if BUG and BUG not in BUGS:
    sys.exit(f"unknown BUG {BUG}; the bugs are {', '.join(BUGS)}")


class Database:
    def __init__(self, path: Path, schema: str) -> None:
        self.lock = threading.Lock()
        self.connection = sqlite3.connect(path, check_same_thread=False)
        self.connection.executescript(
            "PRAGMA locking_mode=EXCLUSIVE; PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL;"
            + schema
        )

    @contextmanager
    def transaction(self) -> Iterator[sqlite3.Connection]:
        """Runs alone, and is on the disk when it ends."""
        with self.lock, self.connection:
            yield self.connection


class Server(ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True
    request_queue_size = 128


def serve(address: str, routes: dict[str, Route]) -> None:
    """Serves routes such as "GET /state" at a HOST:PORT address."""

    class Handler(BaseHTTPRequestHandler):
        def handle(self) -> None:
            # Callers hang up after their timeouts.
            with suppress(ConnectionError):
                super().handle()

        def do_GET(self) -> None:
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            if self.command == "POST" and not body:
                return
            route: Route = routes.get(f"{self.command} {self.path}", lambda _: (404, {}))
            status, result = route(json.loads(body or "{}"))
            payload = json.dumps(result).encode()
            self.send_response_only(status)
            self.send_header("Content-Length", str(len(payload)))
            self.end_headers()
            self.wfile.write(payload)

        def do_POST(self) -> None:
            self.do_GET()

    host, port = address.rsplit(":", 1)
    Server((host, int(port)), Handler).serve_forever()


def call(address: str, path: str, body: Optional[Object] = None, timeout: float = 1) -> Any:
    """Returns the body of a successful response. After an OSError, the outcome is unknown."""
    with closing(HTTPConnection(address, timeout=timeout)) as connection:
        try:
            connection.request("POST" if body else "GET", path, json.dumps(body) if body else None)
            response = connection.getresponse()
            result = json.loads(response.read())
        except (HTTPException, ValueError) as error:
            raise OSError(error) from error
    if response.status != 200:
        raise OSError(f"HTTP {response.status}")
    return result
