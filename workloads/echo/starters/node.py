#!/usr/bin/env python3
"""ABOUT"""

from squall import Node

node = Node()


@node.on("echo")
def echo(msg):
    node.reply(msg, {"type": "echo_ok", "echo": msg["echo"]})


node.run()
