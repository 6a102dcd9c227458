#!/usr/bin/env python3
"""ABOUT"""

from squall import Message, Node

PATIENCE_SECONDS = 6

node = Node()
seen: dict[str, float] = {}


@node.on("alive")
def alive(msg: Message) -> None:
    seen[msg["user"]] = node.now()
    node.reply(msg, {"type": "alive_ok"})


@node.on("online")
def online(msg: Message) -> None:
    users = [user for user, at in seen.items() if node.now() - at < PATIENCE_SECONDS]
    node.reply(msg, {"type": "online_ok", "users": users})


node.run()
