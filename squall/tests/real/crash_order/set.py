#!/usr/bin/env python3
"""A durable grow-only set without a library. The arguments are the steps that handle an `add`."""

import json
import os
import sys

LOG = os.path.join(os.environ["SQUALL_DATA"], "log")
log = open(LOG, "a+b", buffering=0)  # noqa: SIM115
log.seek(0)
*lines, torn = log.read().split(b"\n")
log.truncate(log.tell() - len(torn))
elements = [int(line) for line in lines]
# `sys.stdout` has no buffer if PYTHONUNBUFFERED is set.
buffered = open(1, "w", closefd=False)  # noqa: SIM115


def perform(step, element, response):
    if step == "append":
        log.write(b"%d\n" % element)
    elif step == "sync":
        os.fsync(log.fileno())
    elif step == "reply":
        print(response, flush=True)
    elif step == "buffer":
        print(response, file=buffered)
    elif step == "flush":
        buffered.flush()
    elif step == "begin-line":
        os.write(1, response[:20].encode())
    elif step == "end-line":
        os.write(1, response[20:].encode() + b"\n")


for line in sys.stdin:
    message = json.loads(line)
    request = message["body"]
    body = {"type": request["type"] + "_ok", "in_reply_to": request["msg_id"]}
    if request["type"] == "read":
        body["value"] = elements
    response = json.dumps({"src": message["dest"], "dest": message["src"], "body": body})
    if request["type"] == "add":
        elements.append(request["element"])
    for step in sys.argv[1:] if request["type"] == "add" else ["reply"]:
        perform(step, request.get("element"), response)
