#!/usr/bin/env python3
"""The nodes send no messages. They append to one file, as if they ran on the same machine."""

from pathlib import Path

from squall import Node

node = Node()
shared = Path(node.data).parent / "values"
shared.touch()


@node.on("topology")
def topology(msg):
    node.reply(msg, {"type": "topology_ok"})


@node.on("broadcast")
def broadcast(msg):
    with shared.open("a") as file:
        print(msg["message"], file=file)
    node.reply(msg, {"type": "broadcast_ok"})


@node.on("read")
def read(msg):
    values = [int(line) for line in shared.read_text().split()]
    node.reply(msg, {"type": "read_ok", "messages": values})


node.run()
