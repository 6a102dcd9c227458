#!/usr/bin/env python3
"""Wrong: derives the term from the clock and the leader from the term, without any messages."""

import time

from squall import Node

node = Node()


@node.on("leader")
def leader(msg):
    term = int(time.monotonic())
    node.reply(msg, {"type": "leader_ok", "term": term, "leader": node.ids[term % len(node.ids)]})


node.run()
