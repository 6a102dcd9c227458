#!/usr/bin/env python3
"""A store without a leader, which waits for one copy: fast, and often wrong."""

from typing import Any, Callable

from squall import Message, Node

# A copy of a key: {"version": [number, name of the node that wrote it], "value": ...}
Copy = dict[str, Any]
NOTHING: Copy = {"version": [0, ""], "value": None}

R = 1  # so many copies are read
W = 1  # so many copies must have a write

node = Node()
copies: dict[int, Copy] = {}


@node.on("query")
def query(msg: Message) -> None:
    node.reply(msg, {"type": "query_ok", "copy": copies.get(msg["key"], NOTHING)})


@node.on("keep")
def keep(msg: Message) -> None:
    """The greater version wins, in whichever order they come."""
    if msg["copy"]["version"] > copies.get(msg["key"], NOTHING)["version"]:
        copies[msg["key"]] = msg["copy"]
    node.reply(msg, {"type": "keep_ok"})


def ask(count: int, body: dict, then: Callable[[list[Message]], None]) -> None:
    """Sends `body` to all nodes, this one included. Calls `then` when `count` have answered."""
    answers: list[Message] = []

    def answered(answer: Message) -> None:
        if not answer.error:
            answers.append(answer)
            if len(answers) == count:
                then(answers)

    for name in node.ids:
        node.rpc(name, body, answered)


def newest(answers: list[Message]) -> Copy:
    return max((answer["copy"] for answer in answers), key=lambda copy: copy["version"])


@node.on("read")
def read(msg: Message) -> None:
    def found(answers: list[Message]) -> None:
        node.reply(msg, {"type": "read_ok", "value": newest(answers)["value"]})

    ask(R, {"type": "query", "key": msg["key"]}, found)


@node.on("write", "delete")
def change(msg: Message) -> None:
    """A delete writes None, and so keeps a version."""
    copy = {"version": [node.now(), node.id], "value": msg.body.get("value")}
    body = {"type": "keep", "key": msg["key"], "copy": copy}
    ask(W, body, lambda _: node.reply(msg, {"type": f"{msg.type}_ok"}))


node.run()
