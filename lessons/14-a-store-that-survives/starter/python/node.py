#!/usr/bin/env python3
"""Keeps keys only in memory, so a crash loses them.

Before each reply, append the change to LOG, flush it, and call os.fsync. Replay LOG at startup.
"""

import os
from pathlib import Path
from typing import Optional

from squall import Message, Node

LOG = Path(os.environ.get("SQUALL_DATA", ".")) / "log"  # this folder survives a kill

node = Node()
values: dict[int, int] = {}


def apply(key: int, value: Optional[int]) -> None:
    """Changes the memory. None deletes the key."""
    if value is None:
        values.pop(key, None)
    else:
        values[key] = value


@node.on("read")
def read(msg: Message) -> None:
    node.reply(msg, {"type": "read_ok", "value": values.get(msg["key"])})


@node.on("write")
def write(msg: Message) -> None:
    apply(msg["key"], msg["value"])
    node.reply(msg, {"type": "write_ok"})


@node.on("delete")
def delete(msg: Message) -> None:
    apply(msg["key"], None)
    node.reply(msg, {"type": "delete_ok"})


node.run()
