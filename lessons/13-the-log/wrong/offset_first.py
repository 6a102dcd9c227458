#!/usr/bin/env python3
"""Reserves an offset with cas and writes the message afterwards, so a poll can skip over a gap."""

from squall import Node

node = Node()
committed = {}


def read(name, then):
    node.rpc("lin-kv", {"type": "read", "key": name}, lambda it: then(it.body.get("value", {})))


def update(name, edit, then):
    def swap(old):
        new = {**old, **edit(old)}
        body = {"type": "cas", "key": name, "from": old, "to": new, "create_if_not_exists": True}
        node.rpc("lin-kv", body, lambda it: update(name, edit, then) if it.error else then(new))

    read(name, swap)


@node.on("send")
def send(msg):
    key = msg["key"]

    def write(lengths):
        offset = lengths[key] - 1
        update(
            "logs",
            lambda logs: {key: sorted([*logs.get(key, []), [offset, msg["msg"]]])},
            lambda _: node.reply(msg, {"type": "send_ok", "offset": offset}),
        )

    update("lengths", lambda lengths: {key: lengths.get(key, 0) + 1}, write)


@node.on("poll")
def poll(msg):
    def reply(logs):
        found = {
            key: [entry for entry in logs.get(key, []) if entry[0] >= first]
            for key, first in msg["offsets"].items()
        }
        node.reply(msg, {"type": "poll_ok", "msgs": found})

    read("logs", reply)


@node.on("commit_offsets")
def commit_offsets(msg):
    committed.update(msg["offsets"])
    node.reply(msg, {"type": "commit_offsets_ok"})


@node.on("list_committed_offsets")
def list_committed_offsets(msg):
    known = {key: committed[key] for key in msg["keys"] if key in committed}
    node.reply(msg, {"type": "list_committed_offsets_ok", "offsets": known})


node.run()
