#!/usr/bin/env python3
"""A register on one node, whose way of storing a value a test supplies."""

import json
import sys

stored = pending = 0


def write(value):
    global stored, pending
    stored, pending = pending, value  # STORE


for line in sys.stdin:
    request = json.loads(line)
    body = request["body"]
    if body["type"] == "write":
        write(body["value"])
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "read":
        reply["value"] = stored
    print(json.dumps({"src": request["dest"], "dest": request["src"], "body": reply}), flush=True)
