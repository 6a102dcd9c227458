#!/usr/bin/env python3
"""Wrong: stores nothing itself and forwards every request to the lin-kv service."""

from squall import KEY_DOES_NOT_EXIST, Node

node = Node()


@node.on("read")
def read(msg):
    def answered(answer):
        is_missing = answer.error and answer.error.code == KEY_DOES_NOT_EXIST
        node.reply(msg, {"type": "read_ok", "value": None if is_missing else answer["value"]})

    node.rpc("lin-kv", {"type": "read", "key": msg["key"]}, answered)


@node.on("write", "delete")
def change(msg):
    def answered(answer):
        node.reply(msg, answer.body if answer.error else {"type": f"{msg.type}_ok"})

    body = {"type": "write", "key": msg["key"], "value": msg.body.get("value")}
    node.rpc("lin-kv", body, answered)


node.run()
