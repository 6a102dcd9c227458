#!/usr/bin/env python3
"""Wrong: every node timestamps its own messages, broadcasts them and sorts rooms by timestamp."""

from squall import FOREVER, Node

node = Node()
rooms = {}  # room: {(user, id): (timestamp, text)}


def in_order(room):
    messages = rooms.get(room, {})
    return sorted(messages, key=lambda name: (messages[name][0], name))


@node.on("say")
def say(msg):
    name, at = (msg["user"], msg["id"]), msg.body.get("at", node.now())
    rooms.setdefault(msg["room"], {}).setdefault(name, (at, msg["text"]))
    if "at" not in msg.body:
        for peer in node.peers:
            node.rpc(peer, {**msg.body, "at": at}, timeout=0.2, tries=FOREVER)
    node.reply(msg, {"type": "say_ok", "sequence": in_order(msg["room"]).index(name) + 1})


@node.on("history")
def history(msg):
    room, since = msg["room"], msg["since"]
    names = enumerate(in_order(room)[since : since + msg["limit"]], since + 1)
    messages = [[number, name[0], rooms[room][name][1]] for number, name in names]
    node.reply(msg, {"type": "history_ok", "messages": messages})


node.run()
