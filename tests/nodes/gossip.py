#!/usr/bin/env python3
"""A node of broadcast whose nodes do not understand each other: what one calls value, another reads
as message. With --send they expect no answer.
"""

import sys

from squall import Node

node = Node()
values = set()


@node.on("broadcast")
def broadcast(msg):
    values.add(msg["message"])
    for peer in node.peers:
        body = {"type": "gossip", "value": msg["message"]}
        if "--send" in sys.argv:
            node.send(peer, body)
        else:
            node.rpc(peer, body)
    node.reply(msg, {"type": "broadcast_ok"})


@node.on("gossip")
def gossip(msg):
    values.add(msg["message"])
    node.reply(msg, {"type": "gossip_ok"})


@node.on("read")
def read(msg):
    node.reply(msg, {"type": "read_ok", "messages": list(values)})


@node.on("topology")
def topology(msg):
    node.reply(msg, {"type": "topology_ok"})


node.run()
