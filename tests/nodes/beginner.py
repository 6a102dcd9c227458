#!/usr/bin/env python3
"""Mistakes of first programs, each of which squall has to name.

    beginner.py MISTAKE

Everything else about the node is right: it serves echo and broadcast, without any library.
"""

import json
import sys
import time
import traceback

mistake = sys.argv[1]
me, peers, seen = None, [], []


def say(src, dest, body):
    message = {"src": src, "dest": dest, "body": body}
    print(message if mistake == "dict" else json.dumps(message), flush=True)


def reply(msg, body):
    body["in_reply_to"] = msg["body"]["msg_id"]
    if mistake == "not-swapped":
        say(msg["src"], msg["dest"], body)
    elif mistake == "to-itself":
        say(me, me, body)
    elif mistake == "one-name":
        say("n0", msg["src"], body)
    else:
        say(me, msg["src"], body)


def handle(msg):
    body = msg["body"]
    if body["type"] == "echo":
        text = body["ehco"] if mistake == "raises" else body["echo"]
        reply(msg, {"type": "echo_ok", "echo": text})
    elif body["type"] == "broadcast":
        is_new = body["message"] not in seen
        if is_new:
            seen.append(body["message"])
        if is_new or mistake == "passes-on-everything":
            for peer in peers:
                say(me, peer, {"type": "broadcast", "message": body["message"]})
        if "msg_id" in body:
            reply(msg, {"type": "broadcast_ok"})
    elif body["type"] == "read":
        reply(msg, {"type": "read_ok", "messages": seen})
    else:
        reply(msg, {"type": body["type"] + "_ok"})


if mistake == "starts-slowly":
    time.sleep(600)

for line in sys.stdin:
    msg = json.loads(line)
    if msg["body"]["type"] == "init":
        me = msg["body"]["node_id"]
        peers = [peer for peer in msg["body"]["node_ids"] if peer != me]
    try:
        handle(msg)
    except Exception as error:
        traceback.print_exc()
        reply(msg, {"type": "error", "code": 13, "text": repr(error)})
