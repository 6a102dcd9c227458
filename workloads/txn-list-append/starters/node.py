#!/usr/bin/env python3
"""ABOUT"""

from squall import Node

node = Node()
values = {}


@node.on("txn")
def txn(msg):
    done = []
    for f, key, value in msg["txn"]:
        if f == "r":
            value = values.get(key)
        elif f == "append":
            values[key] = values.get(key, []) + [value]
        else:
            values[key] = value
        done.append([f, key, value])
    node.reply(msg, {"type": "txn_ok", "txn": done})


node.run()
