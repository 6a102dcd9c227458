#!/usr/bin/env python3
"""Does not flood. Twice a second, each node pulls the values of its next peer in turn."""

from squall import Node

node = Node()
values = node.durable_set("values")


@node.on("topology")
def topology(msg):
    node.reply(msg, {"type": "topology_ok"})


@node.on("broadcast")
def broadcast(msg):
    values.add(msg["message"])
    node.reply(msg, {"type": "broadcast_ok"})


@node.on("read")
def read(msg):
    node.reply(msg, {"type": "read_ok", "messages": list(values)})


def merge(reply):
    for value in reply.body.get("messages", []):
        values.add(value)


def pull():
    peer = node.peers[int(node.now() * 2) % len(node.peers)]
    node.rpc(peer, {"type": "read"}, merge)


node.every(0.5, pull)
node.run()
