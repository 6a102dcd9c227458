#!/usr/bin/env python3
"""Places keys by the remainder of their hash."""

from hashlib import md5

from squall import Message, Node

node = Node()


def hash_of(text: str) -> int:
    """A number below 2**32 that looks random, and is the same on every machine."""
    return int.from_bytes(md5(text.encode()).digest()[:4], "big")


def server_of(key: str, servers: list[str]) -> str:
    return servers[hash_of(key) % len(servers)]


@node.on("place")
def place(msg: Message) -> None:
    node.reply(msg, {"type": "place_ok", "server": server_of(msg["key"], msg["servers"])})


node.run()
