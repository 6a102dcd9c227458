#!/usr/bin/env python3
"""Wrong: keeps one file per key and overwrites it in place, so a torn write destroys the value."""

import json
import os
from pathlib import Path

from squall import Node

DATA = Path(os.environ["SQUALL_DATA"])

node = Node()


@node.on("read")
def read(msg):
    try:
        value = json.loads((DATA / str(msg["key"])).read_text())["value"]
    except (FileNotFoundError, ValueError):
        value = None
    node.reply(msg, {"type": "read_ok", "value": value})


@node.on("write", "delete")
def change(msg):
    with (DATA / str(msg["key"])).open("w") as file:
        file.write(json.dumps({"value": msg.body.get("value")}))
        file.flush()
        os.fsync(file.fileno())
    node.reply(msg, {"type": f"{msg.type}_ok"})


node.run()
