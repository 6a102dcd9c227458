#!/usr/bin/env python3
"""ABOUT"""

from squall import Message, Node

node = Node()
values: dict[int, int] = {}


@node.on("read")
def read(msg: Message) -> None:
    node.reply(msg, {"type": "read_ok", "value": values.get(msg["key"])})


@node.on("write")
def write(msg: Message) -> None:
    values[msg["key"]] = msg["value"]
    node.reply(msg, {"type": "write_ok"})


@node.on("delete")
def delete(msg: Message) -> None:
    values.pop(msg["key"], None)
    node.reply(msg, {"type": "delete_ok"})


node.run()
