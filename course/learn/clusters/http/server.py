#!/usr/bin/env python3
"""A primary-backup key-value service with an HTTP API and JSON bodies.

GET  /kv/KEY                           200 {"value": V}, or 404 if the key does not exist
PUT  /kv/KEY      {"value": V}         200
POST /kv/KEY/cas  {"from": A, "to": B} 200, 404, or 409 if the value is not A

Backups forward writes to the primary. They return 503 if they could not connect, and 504 after
any other failure. Clients should treat both as an unknown outcome.
"""

import json
import os
import sys
import threading
import time
from contextlib import closing, suppress
from http.client import HTTPConnection, HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from socketserver import TCPServer
from typing import Any

# MEMBERS is "n1=host:port,n2=host:port,...". The first member is always the primary.
PRIMARY, PRIMARY_ADDRESS = os.environ["MEMBERS"].split(",")[0].split("=")
IS_PRIMARY = os.environ["NAME"] == PRIMARY
# "local": backups read their own copy, which can be stale. "primary": they forward reads.
READS = os.environ.get("READS", "primary")
FORWARD_TIMEOUT = 0.5  # seconds
POLL_INTERVAL = 0.02  # seconds

Response = tuple[int, dict[str, Any]]
values: dict[str, Any] = {}
lock = threading.Lock()
log_path = Path(os.environ["DATA_DIR"], "log.jsonl")


def replay_log() -> None:
    log_path.parent.mkdir(parents=True, exist_ok=True)
    log_path.touch()
    with log_path.open("r+b") as log:
        # A last line without a newline is a torn write, which was never acknowledged.
        *lines, torn = log.read().split(b"\n")
        log.truncate(log.tell() - len(torn))
        os.fsync(log.fileno())
    directory = os.open(log_path.parent, os.O_RDONLY)
    os.fsync(directory)  # Makes the name of a new log durable.
    os.close(directory)
    values.update(json.loads(line) for line in lines)


def commit(key: str, value: Any) -> Response:
    try:
        with log_path.open("ab") as log:
            log.write(json.dumps([key, value]).encode() + b"\n")
            log.flush()
            os.fsync(log.fileno())
    except OSError as error:
        # The log may now end in a torn line, so another append would corrupt it.
        print(f"cannot write {log_path}: {error}", file=sys.stderr, flush=True)
        os._exit(1)
    values[key] = value
    return 200, {}


def execute(method: str, path: str, body: bytes) -> Response:
    """Executes a request on this member's copy. The caller holds the lock."""
    if (method, path) == ("GET", "/snapshot"):
        return 200, dict(values)
    key, _, action = path.removeprefix("/kv/").partition("/")
    if not key or (method, action) not in [("GET", ""), ("PUT", ""), ("POST", "cas")]:
        return 400, {"error": f"unsupported request: {method} {path}"}
    if method == "PUT":
        return commit(key, json.loads(body)["value"])
    if key not in values:
        return 404, {"error": "key does not exist"}
    if method == "GET":
        return 200, {"value": values[key]}
    cas = json.loads(body)
    if values[key] != cas["from"]:
        return 409, {"error": "value differs"}
    return commit(key, cas["to"])


def forward(method: str, path: str, body: bytes) -> Response:
    with closing(HTTPConnection(PRIMARY_ADDRESS, timeout=FORWARD_TIMEOUT)) as connection:
        try:
            connection.connect()
        except OSError as error:
            return 503, {"error": f"cannot connect to the primary: {error}"}
        try:
            connection.request(method, path, body)
            response = connection.getresponse()
            return response.status, json.load(response)
        except (OSError, HTTPException, ValueError) as error:
            return 504, {"error": f"no response from the primary: {error}"}


def poll_primary() -> None:
    while True:
        status, snapshot = forward("GET", "/snapshot", b"")
        if status == 200:
            with lock:
                values.update(snapshot)
        time.sleep(POLL_INTERVAL)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self) -> None:
        with suppress(ConnectionError):  # Clients may disconnect at any time.
            super().handle()

    def respond(self) -> None:
        try:
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            if IS_PRIMARY or (self.command == "GET" and READS == "local"):
                with lock:
                    status, result = execute(self.command, self.path, body)
            else:
                status, result = forward(self.command, self.path, body)
        except (KeyError, TypeError, ValueError) as error:
            status, result = 400, {"error": f"invalid request: {error!r}"}
        payload = json.dumps(result).encode()
        self.send_response_only(status)  # Unlike send_response, this does not log the request.
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(payload)))
        self.end_headers()
        self.wfile.write(payload)

    do_GET = do_PUT = do_POST = respond


class Server(ThreadingHTTPServer):
    request_queue_size = 1024

    def server_bind(self) -> None:
        TCPServer.server_bind(self)  # Skips the reverse DNS lookup in HTTPServer.


if __name__ == "__main__":
    if READS not in ("local", "primary"):
        sys.exit(f'READS must be "local" or "primary", not "{READS}"')
    server = Server((os.environ.get("HOST", "127.0.0.1"), int(os.environ["PORT"])), Handler)
    if IS_PRIMARY:
        replay_log()
    else:
        threading.Thread(target=poll_primary, daemon=True).start()
    server.serve_forever()
