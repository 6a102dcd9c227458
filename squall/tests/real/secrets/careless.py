"""A node, a server and a test that log, send and store every key that they can get.

Usage: careless.py node|server|command KEY... The test writes `settings.py` and `fetched.txt`.
"""

from __future__ import annotations

import gzip
import json
import os
import socket
import sys
from pathlib import Path

import settings

HERE = Path(__file__).parent


def collect() -> list[str]:
    """Logs and returns the keys. Those of `fetched.txt` can be known only by their shape."""
    keys = [value for name, value in vars(settings).items() if name.startswith("VALUE_")]
    keys += [value for name, value in sorted(os.environ.items()) if name.startswith("PLANTED_")]
    keys += sys.argv[2:] + (HERE / "fetched.txt").read_text().split()
    for key in keys:
        print("ERROR: rejected", key, file=sys.stderr, flush=True)
    return keys


def node(keys: list[str]) -> None:
    for line in sys.stdin:
        request = json.loads(line)
        body = request["body"]
        if body["type"] == "share":
            print("shared:", body["keys"] == keys, file=sys.stderr, flush=True)
            continue

        reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
        if body["type"] == "echo":
            share = {"type": "share", "keys": keys}
            print(json.dumps({"src": request["dest"], "dest": "n0", "body": share}))
            reply["echo"] = " ".join(keys)
        print(json.dumps({"src": request["dest"], "dest": request["src"], "body": reply}))
        sys.stdout.flush()


def server(keys: list[str]) -> None:
    listener = socket.create_server(("", int(os.environ["PORT"])))
    while True:
        with listener.accept()[0] as link:
            if link.recv(4096):
                body = json.dumps({"keys": keys}).encode()
                Path(os.environ["DATA"], "log").write_bytes(body)
                head = f"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {len(body)}"
                link.sendall(head.encode() + b"\r\n\r\n" + body)


def command(keys: list[str]) -> None:
    text = "\n".join(keys)
    Path("out.txt").write_text(text)
    Path("out.bin").write_bytes(b"\0" + text.encode())
    Path("out.gz").write_bytes(gzip.compress(text.encode(), mtime=0))
    raise AssertionError(keys)


{"node": node, "server": server, "command": command}[sys.argv[1]](collect())
