#!/usr/bin/env python3
"""Another CRDT: a grow-only set of uniquely named additions, merged by union."""

from squall import Node

node = Node()
additions = node.durable_set("additions")  # "NODE NUMBER DELTA"


@node.on("add")
def add(msg):
    additions.add(f"{node.id} {node.fresh()} {msg['delta']}")
    node.reply(msg, {"type": "add_ok"})


@node.on("read")
def read(msg):
    total = sum(int(addition.split()[-1]) for addition in additions)
    node.reply(msg, {"type": "read_ok", "value": total})


@node.on("gossip")
def merge(msg):
    for addition in msg["additions"]:
        additions.add(addition)


def gossip():
    for peer in node.peers:
        node.send(peer, {"type": "gossip", "additions": list(additions)})


node.every(2, gossip)
node.run()
