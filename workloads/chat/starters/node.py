#!/usr/bin/env python3
"""ABOUT"""

from squall import Message, Node

node = Node()
rooms: dict[str, list[tuple[str, str]]] = {}  # room → messages; the first one has number 1
places: dict[tuple, int] = {}  # (room, user, id) → number: a message that comes again is the same


@node.on("say")
def say(msg: Message) -> None:
    messages = rooms.setdefault(msg["room"], [])
    key = (msg["room"], msg["user"], msg["id"])
    if key not in places:
        messages.append((msg["user"], msg["text"]))
        places[key] = len(messages)
    node.reply(msg, {"type": "say_ok", "sequence": places[key]})


@node.on("history")
def history(msg: Message) -> None:
    since = msg["since"]
    news = rooms.get(msg["room"], [])[since : since + msg["limit"]]
    messages = [[since + 1 + at, user, text] for at, (user, text) in enumerate(news)]
    node.reply(msg, {"type": "history_ok", "messages": messages})


node.run()
