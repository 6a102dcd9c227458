#!/usr/bin/env python3
"""ABOUT"""

from squall import Message, Node

node = Node()
events: list[list] = []
clock = 0


def write_down(what: str, letter: int) -> None:
    global clock
    clock += 1
    events.append([what, letter, clock])


@node.on("post")
def post(msg: Message) -> None:
    write_down("sent", msg["letter"])
    node.send(msg["to"], {"type": "letter", "letter": msg["letter"]})
    node.reply(msg, {"type": "post_ok"})


@node.on("letter")
def letter(msg: Message) -> None:
    write_down("got", msg["letter"])


@node.on("diary")
def diary(msg: Message) -> None:
    node.reply(msg, {"type": "diary_ok", "events": events})


node.run()
