#!/usr/bin/env python3
"""A leader that numbers its changes, and answers when all followers have one."""

from typing import Optional

from squall import FOREVER, Message, Node

node = Node()
values: dict[int, Optional[int]] = {}  # None: the key is deleted
numbers: dict[int, int] = {}  # how often each key has changed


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
    numbers[key] = numbers.get(key, 0) + 1
    missing = set(node.peers)

    def copied(answer: Message) -> None:
        missing.remove(answer.src)
        if not missing:
            node.reply(msg, {"type": f"{msg.type}_ok"})

    body = {"type": "copy", "key": key, "value": value, "number": numbers[key]}
    for peer in node.peers:
        node.rpc(peer, body, copied, timeout=0.5, tries=FOREVER)


@node.on("copy")
def copy(msg: Message) -> None:
    """A change may come late, or twice. Only a greater number is news."""
    if msg["number"] > numbers.get(msg["key"], 0):
        values[msg["key"]] = msg["value"]
        numbers[msg["key"]] = msg["number"]
    node.reply(msg, {"type": "copy_ok"})


node.run()
