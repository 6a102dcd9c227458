#!/usr/bin/env python3
"""Asks somebody who never answers, gives up after 0.1 s twice, and only then echoes.

The library's calls, time-outs and timers: the same in every language beside this file.
"""

import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "nodes" / "python"))

from squall import TIMEOUT, Node  # noqa: E402

node = Node()
ticks = 0


def tick():
    global ticks
    ticks += 1


@node.on("never")
def never(msg):
    pass


@node.on("echo")
def echo(msg):
    asked, begun = node.now(), time.monotonic()

    def give_up(answer):
        waited = node.now() - asked
        assert answer.error.code == TIMEOUT and 0.199 <= waited, waited
        assert ticks > 0 and time.monotonic() - begun >= 0.199  # the same clock, or the machine's
        node.reply(msg, {"type": "echo_ok", "echo": msg["echo"]})

    node.rpc(node.id, {"type": "never"}, give_up, timeout=0.1, tries=2)


node.every(0.05, tick)
node.run()
