"""Stores lin-kv's registers as files, through presigned S3 URLs."""

import base64
import hashlib
import hmac
import json
import sys
import threading
from contextlib import closing
from http.client import HTTPConnection, HTTPException
from urllib.parse import urlencode

KEY, SECRET, EXPIRES = "test", b"a-secret-for-tests", 4_000_000_000
BUCKET = "/registers"
UNKNOWN, NOT_EXECUTED, KEY_MISSING, CAS_MISMATCH = 0, 11, 20, 22
# No client writes this value, so the checker rejects a read that returns it.
DAMAGED = -1

config = {}
stdout_lock = threading.Lock()


def contents(value):
    """Every fourth value is large enough to be erasure-coded."""
    return b"%7d\n" % value * (20_000 if value % 4 == 0 else 10)


def call(method, path, body=None, headers=None):
    signature = hmac.digest(SECRET, f"{method}\n\n\n{EXPIRES}\n{path}".encode(), "sha1")
    query = {"AWSAccessKeyId": KEY, "Expires": EXPIRES, "Signature": base64.b64encode(signature)}
    with closing(HTTPConnection(config["address"], timeout=config["timeout_ms"] / 1000)) as server:
        server.request(method, f"{path}?{urlencode(query)}", body, headers or {})
        response = server.getresponse()
        return response.status, response.read()


def error(code, text):
    return {"type": "error", "code": code, "text": str(text)}


def execute(request):
    kind, path = request["type"], f"{BUCKET}/{request['key']}"
    if kind == "read":
        status, body = call("GET", path)
    elif kind == "write":
        status, body = call("PUT", path, contents(request["value"]))
    else:
        condition = {"If-Match": hashlib.md5(contents(request["from"])).hexdigest()}
        status, body = call("PUT", path, contents(request["to"]), condition)
    if b"NoSuchBucket" in body:
        call("PUT", BUCKET)
        return error(NOT_EXECUTED, "the bucket did not exist")
    if kind == "read" and status in (200, 404):
        value = int(body[:7]) if body[:7].strip().isdigit() else DAMAGED
        value = value if body == contents(value) else DAMAGED
        return {"type": "read_ok", "value": value if status == 200 else None}
    if status == 200:
        return {"type": f"{kind}_ok"}
    return error({404: KEY_MISSING, 412: CAS_MISMATCH}.get(status, UNKNOWN), body)


def respond(message):
    request = message["body"]
    try:
        body = {"type": "init_ok"} if request["type"] == "init" else execute(request)
    except (OSError, HTTPException) as cause:
        body = error(UNKNOWN, repr(cause))
    body["in_reply_to"] = request["msg_id"]
    with stdout_lock:
        print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}))
        sys.stdout.flush()


for line in sys.stdin:
    received = json.loads(line)
    if received["body"]["type"] == "init":
        config.update(received["body"])
    threading.Thread(target=respond, args=(received,)).start()
