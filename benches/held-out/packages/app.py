"""A package registry with one file for each release. Usage: app.py IP PORT DIRECTORY."""

import json
import os
import re
import sys
import tempfile
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

ip, port, directory = sys.argv[1:]


def publish(package: str, version: str, archive: bytes) -> None:
    """Stores a release. Readers never see a partial archive."""
    descriptor, upload = tempfile.mkstemp(suffix=".upload", dir=directory)
    with os.fdopen(descriptor, "wb") as file:
        file.write(archive)
        file.flush()
        os.fsync(descriptor)
    os.replace(upload, Path(directory, f"{package}@{version}.pkg"))


def list_versions(package: str) -> list[str]:
    releases = Path(directory).glob(f"{package}@*.pkg")
    return sorted(release.stem.partition("@")[2] for release in releases)


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        if route := re.fullmatch(r"/packages/([\w-]+)", self.path):
            self.respond(200, {"versions": list_versions(route[1])})
        else:
            self.respond(404, {"error": "unknown path"})

    def do_PUT(self) -> None:
        length = int(self.headers["Content-Length"])
        archive = self.rfile.read(length)
        if len(archive) < length:
            self.respond(400, {"error": "incomplete upload"})
        elif route := re.fullmatch(r"/packages/([\w-]+)/([\w.-]+)", self.path):
            publish(route[1], route[2], archive)
            self.respond(201, {})
        else:
            self.respond(404, {"error": "unknown path"})

    def respond(self, status: int, body: object) -> None:
        data = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)


ThreadingHTTPServer.request_queue_size = 128
ThreadingHTTPServer((ip, int(port)), Handler).serve_forever()
