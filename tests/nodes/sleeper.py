#!/usr/bin/env python3
"""Answers every echo 0.1 s late, and waits for that at the service `timer` only.

It uses no library, and asks the service for everything that it has as soon as it lives.
"""

import json
import os
import sys

QUESTIONS = [
    {"type": "hello", "v": 1},
    {"type": "now"},
    {"type": "random"},
    {"type": "random", "bytes": 4},
    {"type": "seed"},
    {"type": "seed"},
    {"type": "sleep", "ms": 60_000},
    {"type": "cancel", "timer": 6},
    {"type": "cancel", "timer": 6},
    # The first of these is due before the second, although it was asked for later.
    {"type": "sleep", "ms": 900},
    {"type": "sleep", "ms": 20},
    # What it has to refuse.
    {"type": "sleep", "ms": -1},
    {"type": "sleep"},
    {"type": "nap"},
    # A life that is killed takes these with it.
    {"type": "sleep", "ms": 1_500},
]


def say(dest, body):
    print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)


waiting = {}  # msg_id of a sleep → the request that is answered then
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    if body["type"] == "init":
        me = body["node_id"]
        if os.environ.get("SQUALL_TIMER") == "1":
            for number, question in enumerate(QUESTIONS):
                say("timer", dict(question, msg_id=number))
            say("timer", {"type": "sleep", "ms": 0})
        say(message["src"], {"type": "init_ok", "in_reply_to": body["msg_id"]})
    elif body["type"] == "echo":
        assert message["now"] >= 0, "who has said hello is told the time with every line"
        number = 100 + len(waiting)
        waiting[number] = message
        say("timer", {"type": "sleep", "ms": 100, "msg_id": number})
    elif body["type"] == "sleep_ok" and body["in_reply_to"] in waiting:
        request = waiting[body["in_reply_to"]]
        echo = request["body"]
        answer = {"type": "echo_ok", "echo": echo["echo"], "in_reply_to": echo["msg_id"]}
        say(request["src"], answer)
