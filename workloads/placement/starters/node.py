#!/usr/bin/env python3
"""ABOUT"""

from squall import Message, Node

node = Node()
places: dict[str, str] = {}


@node.on("place")
def place(msg: Message) -> None:
    key, servers = msg["key"], msg["servers"]
    if places.get(key) not in servers:
        places[key] = servers[len(places) % len(servers)]
    node.reply(msg, {"type": "place_ok", "server": places[key]})


node.run()
