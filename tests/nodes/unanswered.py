#!/usr/bin/env python3
"""A node of broadcast that repeats what the others never answer."""

from squall import FOREVER, Node

node = Node()
values = set()


@node.on("broadcast")
def broadcast(msg):
    values.add(msg["message"])
    for peer in node.peers:
        node.rpc(peer, {"type": "gossip", "value": msg["message"]}, timeout=0.1, tries=FOREVER)
    node.reply(msg, {"type": "broadcast_ok"})


@node.on("gossip")
def gossip(msg):
    values.add(msg["value"])


@node.on("read")
def read(msg):
    node.reply(msg, {"type": "read_ok", "messages": list(values)})


@node.on("topology")
def topology(msg):
    node.reply(msg, {"type": "topology_ok"})


node.run()
