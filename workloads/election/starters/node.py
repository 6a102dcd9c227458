#!/usr/bin/env python3
"""ABOUT"""

from squall import Message, Node

node = Node()


@node.on("leader")
def leader(msg: Message) -> None:
    node.reply(msg, {"type": "leader_ok", "term": 1, "leader": node.id})


node.run()
