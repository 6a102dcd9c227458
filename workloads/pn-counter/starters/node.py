#!/usr/bin/env python3
"""ABOUT"""

from squall import Node

node = Node()
total = 0


@node.on("add")
def add(msg):
    global total
    total += msg["delta"]
    node.reply(msg, {"type": "add_ok"})


@node.on("read")
def read(msg):
    node.reply(msg, {"type": "read_ok", "value": total})


node.run()
