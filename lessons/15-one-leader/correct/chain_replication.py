#!/usr/bin/env python3
"""Correct: a change travels down a chain of nodes, and the acknowledgement travels back up."""

from squall import FOREVER, Node

node = Node()
copies = {}  # key: (sequence number, value)


@node.on("read")
def read(msg):
    node.reply(msg, {"type": "read_ok", "value": copies.get(msg["key"], (0, None))[1]})


@node.on("write", "delete")
def change(msg):
    if node.id == node.ids[0]:
        replicate(msg, msg["key"], node.fresh(), msg.body.get("value"))
    else:
        node.rpc(node.ids[0], msg.body, lambda answer: node.reply(msg, answer.body), timeout=5)


@node.on("copy")
def copy(msg):
    replicate(msg, msg["key"], msg["number"], msg["value"])


def replicate(request, key, number, value):
    """Applies a change, and replies to `request` once the rest of the chain has it."""
    if number > copies.get(key, (0, None))[0]:
        copies[key] = (number, value)

    def acknowledge(_=None):
        node.reply(request, {"type": f"{request.type}_ok"})

    if node.id == node.ids[-1]:
        acknowledge()
    else:
        successor = node.ids[node.ids.index(node.id) + 1]
        body = {"type": "copy", "key": key, "number": number, "value": value}
        node.rpc(successor, body, acknowledge, timeout=1, tries=FOREVER)


node.run()
