#!/usr/bin/env python3
"""Correct without a log: writes the table to a new file and renames it over the old one."""

import json
import os
from pathlib import Path

from squall import Node

TABLE = Path(os.environ["SQUALL_DATA"], "table.json")

node = Node()
directory = os.open(TABLE.parent, os.O_RDONLY)
values = json.loads(TABLE.read_text()) if TABLE.exists() else {}


@node.on("read")
def read(msg):
    node.reply(msg, {"type": "read_ok", "value": values.get(str(msg["key"]))})


@node.on("write", "delete")
def change(msg):
    values[str(msg["key"])] = msg.body.get("value")
    new = TABLE.with_suffix(".new")
    with new.open("w") as file:
        json.dump(values, file)
        file.flush()
        os.fsync(file.fileno())

    new.replace(TABLE)
    os.fsync(directory)
    node.reply(msg, {"type": f"{msg.type}_ok"})


node.run()
