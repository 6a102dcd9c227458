#!/usr/bin/env python3
"""Translates squall's lin-kv requests into calls to a real server.

squall starts one adapter per node and exchanges JSON lines with it on stdin and stdout, so log
to stderr only. An adapter must follow three rules:

- Serve different clients concurrently. squall sends one request at a time per client.
- Never retry a write, and disable retries in client libraries: it could take effect twice.
- When in doubt, report error 0 (outcome unknown). Any exception but RequestError does so.
"""

import json
import sys
import threading
from contextlib import closing
from http.client import HTTPConnection
from typing import Any, Optional

# Replace read, write, cas and call with code for your server.


def read(key: int) -> Optional[int]:
    """Returns the value, or None if the key does not exist."""
    try:
        return call("GET", f"/kv/{key}")["value"]
    except RequestError as error:
        if error.code == KEY_MISSING:
            return None
        raise


def write(key: int, value: int) -> None:
    call("PUT", f"/kv/{key}", {"value": value})


def cas(key: int, expected: int, value: int) -> None:
    """Sets the key to `value` if it equals `expected`. Fails with KEY_MISSING or CAS_MISMATCH."""
    call("POST", f"/kv/{key}/cas", {"from": expected, "to": value})


def call(method: str, path: str, body: Optional[dict[str, int]] = None) -> Any:
    """Sends one request on a new connection, and returns the body of a successful response."""
    timeout = config["timeout_ms"] / 1000
    with closing(HTTPConnection(config["address"], timeout=timeout)) as connection:
        try:
            connection.connect()
        except OSError as error:
            raise RequestError(NOT_EXECUTED, f"cannot connect: {error}") from error
        payload = None if body is None else json.dumps(body).encode()
        connection.request(method, path, payload, {"Content-Type": "application/json"})
        response = connection.getresponse()
        text = response.read().decode()
    if response.status != 200:
        # Any other status is an unknown outcome: even after a 503, a write may take effect.
        codes = {404: KEY_MISSING, 409: CAS_MISMATCH}
        raise RequestError(codes.get(response.status, UNKNOWN), f"HTTP {response.status}: {text}")
    return json.loads(text)


# The rest of this file implements squall's protocol and needs no changes.

UNKNOWN = 0  # The request may have taken effect, or may do so later.
UNSUPPORTED = 10
NOT_EXECUTED = 11  # The request definitely had no effect.
KEY_MISSING = 20
CAS_MISMATCH = 22

# The init request: node_id, node_ids, address (host:port), addresses (by node) and timeout_ms.
config: dict[str, Any] = {}
stdout_lock = threading.Lock()


class RequestError(Exception):
    def __init__(self, code: int, text: str) -> None:
        super().__init__(text)
        self.code = code


def execute(request: dict[str, Any]) -> dict[str, Any]:
    if request["type"] == "init":
        config.update(request)
        return {"type": "init_ok", "functions": ["read", "write", "cas"]}
    if request["type"] == "read":
        return {"type": "read_ok", "value": read(request["key"])}
    if request["type"] == "write":
        write(request["key"], request["value"])
        return {"type": "write_ok"}
    if request["type"] == "cas":
        cas(request["key"], request["from"], request["to"])
        return {"type": "cas_ok"}
    raise RequestError(UNSUPPORTED, f"unsupported request type: {request['type']}")


def respond(message: dict[str, Any]) -> None:
    try:
        body = execute(message["body"])
    except RequestError as error:
        body = {"type": "error", "code": error.code, "text": str(error)}
    except Exception as error:  # noqa: BLE001
        body = {"type": "error", "code": UNKNOWN, "text": repr(error)}
    body["in_reply_to"] = message["body"]["msg_id"]
    with stdout_lock:
        print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}))
        sys.stdout.flush()


if __name__ == "__main__":
    for line in sys.stdin:
        received = json.loads(line)
        if received["body"]["type"] == "init":
            respond(received)  # Later requests depend on the configuration.
        else:
            threading.Thread(target=respond, args=(received,)).start()
