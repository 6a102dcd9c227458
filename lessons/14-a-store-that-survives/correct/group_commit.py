#!/usr/bin/env python3
"""Correct: several changes share one fsync, and all their replies wait for it."""

import json
import os
from pathlib import Path
from typing import Optional

from squall import Message, Node

LOG = Path(os.environ["SQUALL_DATA"], "log")
BATCH_SECONDS = 0.02

node = Node()
log = LOG.open("a")
values: dict[int, Optional[int]] = {}
batch: list[Message] = []


def recover() -> None:
    *lines, torn = LOG.read_text().split("\n")
    values.update(map(json.loads, lines))

    os.truncate(LOG, LOG.stat().st_size - len(torn))
    os.fsync(log.fileno())
    os.fsync(os.open(LOG.parent, os.O_RDONLY))


@node.on("read")
def read(msg: Message) -> None:
    node.reply(msg, {"type": "read_ok", "value": values.get(msg["key"])})


@node.on("write", "delete")
def change(msg: Message) -> None:
    if not batch:
        node.after(BATCH_SECONDS, commit)
    batch.append(msg)


def commit() -> None:
    changes = [(msg["key"], msg.body.get("value")) for msg in batch]
    log.write("".join(json.dumps(pair) + "\n" for pair in changes))
    log.flush()
    os.fsync(log.fileno())

    # A read must not see a change before it is durable.
    values.update(changes)
    for msg in batch:
        node.reply(msg, {"type": f"{msg.type}_ok"})
    batch.clear()


recover()
node.run()
