"""A replicated set on PySyncObj, served over HTTP. Reads go through the log too."""

import json
import os
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Optional

from pysyncobj import SyncObj, SyncObjConf, SyncObjException, replicated_sync

LEADER = 2


class ReplicatedSet(SyncObj):
    def __init__(self) -> None:
        directory = os.environ["DATA_DIR"]
        conf = SyncObjConf(
            journalFile=f"{directory}/journal",
            fullDumpFile=f"{directory}/snapshot",
            logCompactionMinEntries=int(os.environ["SNAPSHOT_ENTRIES"]),
        )
        super().__init__(os.environ["ADDRESS"], os.environ["PEERS"].split(","), conf)
        self.elements: list[int] = []

    @replicated_sync(timeout=0.5)
    def execute(self, element: Optional[int]) -> list[int]:
        if element is None:
            return list(self.elements)
        self.elements.append(element)
        return []


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def serve(self, element: Optional[int]) -> None:
        try:
            status, body = 200, json.dumps(elements.execute(element)).encode()
        except SyncObjException as error:
            status, body = 503, str(error.errorCode).encode()
        self.respond(status, body)

    def respond(self, status: int, body: bytes) -> None:
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self) -> None:
        if self.path == "/leader":
            self.respond(200 if elements.getStatus()["state"] == LEADER else 404, b"")
        else:
            self.serve(None)

    def do_PUT(self) -> None:
        self.serve(int(self.path.rsplit("/", 1)[1]))


elements = ReplicatedSet()
ThreadingHTTPServer((os.environ["HOST"], int(os.environ["PORT"])), Handler).serve_forever()
