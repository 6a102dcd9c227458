#!/usr/bin/env python3
"""Stamps events with the time of day, and breaks ties so that it holds while all clocks agree."""

import time

from squall import Node

node = Node()
events = []


def record(kind, letter):
    stamp = time.time_ns() // 1000 + (500 if kind == "got" else 0)
    events.append([kind, letter, max(stamp, events[-1][2] + 1) if events else stamp])


@node.on("post")
def post(msg):
    record("sent", msg["letter"])
    node.send(msg["to"], {"type": "letter", "letter": msg["letter"]})
    node.reply(msg, {"type": "post_ok"})


@node.on("letter")
def letter(msg):
    record("got", msg["letter"])


@node.on("diary")
def diary(msg):
    node.reply(msg, {"type": "diary_ok", "events": events})


node.run()
