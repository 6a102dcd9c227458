#!/usr/bin/env python3
"""ABOUT"""

from squall import Node

node = Node()
logs = {}  # key → messages; the place of a message is its offset
committed = {}


@node.on("send")
def send(msg):
    log = logs.setdefault(msg["key"], [])
    log.append(msg["msg"])
    node.reply(msg, {"type": "send_ok", "offset": len(log) - 1})


@node.on("poll")
def poll(msg):
    news = {}
    for key, first in msg["offsets"].items():
        news[key] = list(enumerate(logs.get(key, [])))[first:]
    node.reply(msg, {"type": "poll_ok", "msgs": news})


@node.on("commit_offsets")
def commit_offsets(msg):
    committed.update(msg["offsets"])
    node.reply(msg, {"type": "commit_offsets_ok"})


@node.on("list_committed_offsets")
def list_committed_offsets(msg):
    known = {key: committed[key] for key in msg["keys"] if key in committed}
    node.reply(msg, {"type": "list_committed_offsets_ok", "offsets": known})


node.run()
