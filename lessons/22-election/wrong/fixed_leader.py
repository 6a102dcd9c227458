#!/usr/bin/env python3
"""Wrong: the last node leads for ever. It sends heartbeats, but nobody can replace it."""

from squall import Node

node = Node()
known = {"term": 0, "leader": None}


def beat():
    if node.id == node.ids[-1]:
        for name in node.ids:
            node.send(name, {"type": "heartbeat"})


@node.on("heartbeat")
def heartbeat(msg):
    known.update(term=1, leader=msg.src)


@node.on("leader")
def leader(msg):
    node.reply(msg, {"type": "leader_ok", **known})


node.every(0.1, beat)
node.run()
