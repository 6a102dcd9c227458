#!/usr/bin/env python3
"""ABOUT"""

from squall import Node

node = Node()
last = 0


@node.on("generate")
def generate(msg):
    global last
    last += 1
    node.reply(msg, {"type": "generate_ok", "id": last})


node.run()
