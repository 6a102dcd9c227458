#!/usr/bin/env python3
"""The first node keeps the only copy of the counter. The others forward requests, with retries."""

from squall import FOREVER, Node

node = Node()
deltas = {}  # by the name of the addition


@node.on("add", "read")
def serve(msg):
    body = {"name": f"{msg.src} {msg['msg_id']}", **msg.body}
    if node.id != node.ids[0]:
        node.rpc(node.ids[0], body, lambda reply: node.reply(msg, reply.body), 0.2, FOREVER)
    elif msg.type == "add":
        deltas[body["name"]] = msg["delta"]
        node.reply(msg, {"type": "add_ok"})
    else:
        node.reply(msg, {"type": "read_ok", "value": sum(deltas.values())})


node.run()
