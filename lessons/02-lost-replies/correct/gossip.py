#!/usr/bin/env python3
"""Sends every known addition to every peer five times a second, and needs no replies."""

from squall import Node

node = Node()
deltas = {}  # by the name of the addition


@node.on("add")
def add(msg):
    deltas[f"{msg.src} {msg['msg_id']}"] = msg["delta"]
    node.reply(msg, {"type": "add_ok"})


@node.on("read")
def read(msg):
    node.reply(msg, {"type": "read_ok", "value": sum(deltas.values())})


@node.on("gossip")
def merge(msg):
    deltas.update(msg["deltas"])


def gossip():
    for peer in node.peers:
        node.send(peer, {"type": "gossip", "deltas": deltas})


node.every(0.2, gossip)
node.run()
