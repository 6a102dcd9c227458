#!/usr/bin/env python3
"""Wrong: rewrites the whole table in place, and starts empty if the file is unreadable."""

import json
import os
from pathlib import Path

from squall import Node

TABLE = Path(os.environ["SQUALL_DATA"], "table.json")

node = Node()
try:
    values = json.loads(TABLE.read_text())
except (FileNotFoundError, ValueError):
    values = {}


@node.on("read")
def read(msg):
    node.reply(msg, {"type": "read_ok", "value": values.get(str(msg["key"]))})


@node.on("write", "delete")
def change(msg):
    values[str(msg["key"])] = msg.body.get("value")
    with TABLE.open("w") as file:
        file.write(json.dumps(values))
        file.flush()
        os.fsync(file.fileno())
    node.reply(msg, {"type": f"{msg.type}_ok"})


node.run()
