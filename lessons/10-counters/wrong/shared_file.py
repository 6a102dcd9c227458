#!/usr/bin/env python3
"""The nodes send no messages. They append to one file, as if they ran on the same machine."""

from pathlib import Path

from squall import Node

node = Node()
shared = Path(node.data).parent / "deltas"
shared.touch()


@node.on("add")
def add(msg):
    with shared.open("a") as file:
        print(msg["delta"], file=file)
    node.reply(msg, {"type": "add_ok"})


@node.on("read")
def read(msg):
    node.reply(msg, {"type": "read_ok", "value": sum(map(int, shared.read_text().split()))})


node.run()
