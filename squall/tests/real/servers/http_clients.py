"""Logs the requests that it receives. Each path exercises one behavior of an HTTP client."""

from __future__ import annotations

import contextlib
import itertools
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

SOURCE_HEADERS = ("Origin", "Referer", "Sec-Fetch-Site", "Sec-Fetch-Mode")
# Only one request misbehaves, so that the start-up and the final writes succeed.
requests = itertools.count()


class Handler(BaseHTTPRequestHandler):
    def respond(self, status: int, body: str = "{}", location: str = "") -> None:
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        if location:
            self.send_header("Location", location)
        self.end_headers()
        self.wfile.write(body.encode())

    def respond_endlessly(self) -> None:
        self.send_response(200)
        self.end_headers()
        with contextlib.suppress(OSError):
            while True:
                self.wfile.write(b" " * (1 << 20))

    def serve(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        sys.stdout.write(f"{self.command} {self.path} [{body}]\n")
        source = " ".join(self.headers.get(name, "-") for name in SOURCE_HEADERS)
        sys.stdout.write(f"{self.path} from {source}\n")

        kind, _, argument = self.path[1:].partition("/")
        if kind == "redirect":
            self.respond(int(argument), location=f"../after/{self.command} {argument}#top")
        elif kind == "orders":
            self.respond(200, f'{{"id": {2**100 + 1}}}')
        elif kind == "loop" or (kind == "save" and next(requests) == 5):
            self.respond(307, location="/loop")
        elif kind == "export" and next(requests) == 5:
            self.respond_endlessly()
        else:
            self.respond(200)

    do_GET = do_POST = do_PUT = do_DELETE = serve

    def log_message(self, *_: object) -> None:
        pass


ThreadingHTTPServer(("", int(sys.argv[1])), Handler).serve_forever()
