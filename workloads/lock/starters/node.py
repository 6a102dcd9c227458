#!/usr/bin/env python3
"""ABOUT"""

from squall import TEMPORARILY_UNAVAILABLE, Node, RPCError

node = Node()
holder = None


@node.on("lock")
def lock(msg):
    global holder
    if holder not in (None, msg.src):
        raise RPCError(TEMPORARILY_UNAVAILABLE, holder + " holds the lock")
    holder = msg.src
    node.reply(msg, {"type": "lock_ok"})


@node.on("unlock")
def unlock(msg):
    global holder
    if holder == msg.src:
        holder = None
    node.reply(msg, {"type": "unlock_ok"})


node.run()
