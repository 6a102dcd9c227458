"""A store whose nodes never exchange their values."""

from __future__ import annotations

from http.server import BaseHTTPRequestHandler, HTTPServer

values: dict[str, str] = {}


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.respond(values.get(self.path[1:], "null"))

    def do_PUT(self) -> None:
        _, key, value = self.path.split("/")
        values[key] = value
        self.respond("{}")

    def respond(self, body: str) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write(body.encode())


HTTPServer(("", 8000), Handler).serve_forever()
