#!/usr/bin/env python3
"""ABOUT"""

from squall import KEY_DOES_NOT_EXIST, PRECONDITION_FAILED, Node, RPCError

node = Node()
values = {}


def value_of(key):
    if key not in values:
        raise RPCError(KEY_DOES_NOT_EXIST, "key does not exist")
    return values[key]


@node.on("read")
def read(msg):
    node.reply(msg, {"type": "read_ok", "value": value_of(msg["key"])})


@node.on("write")
def write(msg):
    values[msg["key"]] = msg["value"]
    node.reply(msg, {"type": "write_ok"})


@node.on("cas")
def cas(msg):
    if value_of(msg["key"]) != msg["from"]:
        raise RPCError(PRECONDITION_FAILED, "it has another value")
    values[msg["key"]] = msg["to"]
    node.reply(msg, {"type": "cas_ok"})


node.run()
