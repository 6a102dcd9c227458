#!/usr/bin/env python3
"""ABOUT"""

from squall import Node

node = Node()
elements = set()


@node.on("add")
def add(msg):
    elements.add(msg["element"])
    node.reply(msg, {"type": "add_ok"})


@node.on("read")
def read(msg):
    node.reply(msg, {"type": "read_ok", "value": list(elements)})


node.run()
