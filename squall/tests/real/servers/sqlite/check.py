"""Fails with the problem that the server at HOST:PORT reports."""

from __future__ import annotations

import json
import socket
import sys

host, port = sys.argv[1].split(":")
with socket.create_connection((host, int(port))) as connection:
    connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
    response = connection.makefile("rb").read()
sys.exit(json.loads(response.split(b"\r\n\r\n")[1])["problem"] or 0)
