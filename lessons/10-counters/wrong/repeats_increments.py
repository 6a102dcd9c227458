#!/usr/bin/env python3
"""Repeats "plus 3" until it is acknowledged, so an increment that arrives twice counts twice."""

from squall import FOREVER, Node

node = Node()
deltas = []


@node.on("add", "tell")
def add(msg):
    deltas.append(msg["delta"])
    if msg.type == "add":
        for peer in node.peers:
            node.rpc(peer, {"type": "tell", "delta": msg["delta"]}, tries=FOREVER)
    node.reply(msg, {"type": msg.type + "_ok"})


@node.on("read")
def read(msg):
    node.reply(msg, {"type": "read_ok", "value": sum(deltas)})


node.run()
