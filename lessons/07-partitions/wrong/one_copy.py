#!/usr/bin/env python3
"""The first node keeps the only copy of the values. The others forward requests, with retries."""

from squall import FOREVER, Node

node = Node()
values = node.durable_set("values")


@node.on("topology")
def topology(msg):
    node.reply(msg, {"type": "topology_ok"})


@node.on("broadcast", "read")
def serve(msg):
    if node.id != node.ids[0]:
        node.rpc(node.ids[0], msg.body, lambda reply: node.reply(msg, reply.body), 0.5, FOREVER)
    elif msg.type == "broadcast":
        values.add(msg["message"])
        node.reply(msg, {"type": "broadcast_ok"})
    else:
        node.reply(msg, {"type": "read_ok", "messages": list(values)})


node.run()
