#!/usr/bin/env python3
"""A leader that answers first, and tells its followers afterwards."""

from typing import Optional

from squall import Message, Node

node = Node()
values: dict[int, Optional[int]] = {}  # None: the key is deleted


@node.on("read")
def read(msg: Message) -> None:
    """Every node answers from its own copy. That is what the followers are for."""
    node.reply(msg, {"type": "read_ok", "value": values.get(msg["key"])})


@node.on("write", "delete")
def change(msg: Message) -> None:
    """The first node leads. The others pass changes on to it, and its answer back."""
    leader = node.ids[0]
    if node.id == leader:
        lead(msg)
    else:
        node.rpc(leader, msg.body, lambda answer: node.reply(msg, answer.body))


def lead(msg: Message) -> None:
    key, value = msg["key"], msg.body.get("value")
    values[key] = value
    node.reply(msg, {"type": f"{msg.type}_ok"})
    for peer in node.peers:
        node.send(peer, {"type": "copy", "key": key, "value": value})


@node.on("copy")
def copy(msg: Message) -> None:
    values[msg["key"]] = msg["value"]


node.run()
