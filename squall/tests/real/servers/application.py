"""Records every request as a JSON line in requests.jsonl. The argument is how it behaves."""

import json
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

BEHAVIOR, HOST, PORT = sys.argv[1:]
LOCK = threading.Lock()
requests = []


def respond(request):
    requests.append(request)
    with Path("requests.jsonl").open("a") as file:
        print(json.dumps(request), file=file)
    if BEHAVIOR == "always":
        print(json.dumps({"type": "always", "name": "few requests", "holds": len(requests) < 5}))
    elif BEHAVIOR == "sometimes":
        print(json.dumps({"type": "always", "name": "true", "holds": True}))
        print(json.dumps({"type": "sometimes", "name": "a busy day", "holds": False}))
    elif BEHAVIOR == "assert":
        print("noise\n" * 20_000)
        assert len(requests) != 5, "the fifth request"
    elif BEHAVIOR == "conflict" and requests.count(request) > 1:
        return 409, "duplicate"
    return 200, {"id": f"00{len(requests)}"}


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        with LOCK:
            status, result = respond({"path": self.path, "body": body, "id": self.headers["Id"]})
        self.send_response_only(status)
        self.end_headers()
        self.wfile.write(json.dumps(result).encode())


ThreadingHTTPServer.request_queue_size = 64
ThreadingHTTPServer((HOST, int(PORT)), Handler).serve_forever()
