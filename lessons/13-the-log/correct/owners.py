#!/usr/bin/env python3
"""Each key has an owner, which keeps its log on disk. Other nodes forward requests to it."""

import json
import zlib

from squall import Node

node = Node()
journal = node.durable_set("journal")  # [kind, key, offset, message], as JSON
logs = {}
committed = {}


def apply(kind, key, offset, message):
    if kind == "send":
        logs.setdefault(key, []).append([offset, message])
    else:
        committed[key] = max(offset, committed.get(key, 0))


def record(*entry):
    journal.add(json.dumps(entry))
    apply(*entry)


def owner_of(key):
    return node.ids[zlib.crc32(key.encode()) % len(node.ids)]


@node.on("send")
def send(msg):
    owner = owner_of(msg["key"])
    if owner != node.id:
        node.rpc(owner, msg.body, lambda reply: node.reply(msg, reply.body))
        return
    offset = len(logs.get(msg["key"], []))
    record("send", msg["key"], offset, msg["msg"])
    node.reply(msg, {"type": "send_ok", "offset": offset})


def ask_owners(msg, keys, kind, field=None):
    """Sends a request to the owners of `keys`, and replies with their merged results."""
    found = {}
    missing = {owner_of(key) for key in keys}

    def finish():
        if not missing:
            node.reply(msg, {"type": msg.type + "_ok", **({field: found} if field else {})})

    def collect(reply):
        found.update(reply["found"])
        missing.remove(reply.src)
        finish()

    finish()
    for owner in sorted(missing):
        node.rpc(owner, {**msg.body, "type": kind}, collect)


@node.on("poll")
def poll(msg):
    ask_owners(msg, msg["offsets"], "fetch", "msgs")


@node.on("commit_offsets")
def commit_offsets(msg):
    ask_owners(msg, msg["offsets"], "commit")


@node.on("list_committed_offsets")
def list_committed_offsets(msg):
    ask_owners(msg, msg["keys"], "look_up", "offsets")


@node.on("fetch")
def fetch(msg):
    found = {key: logs[key][first:] for key, first in msg["offsets"].items() if key in logs}
    node.reply(msg, {"type": "fetch_ok", "found": found})


@node.on("commit")
def commit(msg):
    for key, offset in msg["offsets"].items():
        if owner_of(key) == node.id:
            record("commit", key, offset, None)
    node.reply(msg, {"type": "commit_ok", "found": {}})


@node.on("look_up")
def look_up(msg):
    found = {key: committed[key] for key in msg["keys"] if key in committed}
    node.reply(msg, {"type": "look_up_ok", "found": found})


for line in journal:
    apply(*json.loads(line))
node.run()
