#!/usr/bin/env python3
"""Shows who has talked to any node in the last seconds."""

from squall import Message, Node

PATIENCE_SECONDS = 6  # who is silent for so long is gone
REPEAT_SECONDS = 1

node = Node()
counts: dict[str, int] = {}  # how often somebody has said to be there, as far as known here
seen: dict[str, float] = {}  # when the last heartbeat happened, by the clock of this node


def note(user: str, count: int, age: float = 0) -> None:
    """Only a greater number is news. After a partition, even news can be `age` seconds old."""
    if count > counts.get(user, 0):
        counts[user] = count
        seen[user] = node.now() - age


@node.on("alive")
def alive(msg: Message) -> None:
    """A client says that this user is there. It does so again and again."""
    note(msg["user"], counts.get(msg["user"], 0) + 1)
    node.reply(msg, {"type": "alive_ok"})


@node.on("online")
def online(msg: Message) -> None:
    users = [user for user, at in seen.items() if node.now() - at < PATIENCE_SECONDS]
    node.reply(msg, {"type": "online_ok", "users": users})


def tell() -> None:
    ages = {user: node.now() - at for user, at in seen.items()}
    for peer in node.peers:
        node.send(peer, {"type": "counts", "counts": counts, "ages": ages})


@node.on("counts")
def told(msg: Message) -> None:
    for user, count in msg["counts"].items():
        note(user, count, msg["ages"][user])


node.every(REPEAT_SECONDS, tell)
node.run()
