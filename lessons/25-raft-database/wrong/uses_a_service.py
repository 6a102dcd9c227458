#!/usr/bin/env python3
"""Wrong: stores nothing itself and forwards every request to the lin-kv service."""

from squall import Node

node = Node()


@node.on("read", "write", "cas")
def request(msg):
    node.rpc("lin-kv", msg.body, lambda answer: node.reply(msg, answer.body))


node.run()
