#!/usr/bin/env python3
"""A node that writes files in many ways. See syncs.lua."""

import json
import os
import sys
import tempfile
from pathlib import Path


def write():
    Path("0-path").write_text("abc")
    with open("0-synced-before-the-flush", "a") as file:
        file.write("abc")
        os.fsync(file)
    for name in ("3-appended", "0-rewritten", "0-truncated"):
        with open(name, "wb", buffering=0) as file:
            file.write(b"abc")
            os.fsync(file.fileno())
            file.write(b"def")
    Path("0-rewritten").write_text("ghi")
    with open("0-truncated", "a") as file:
        file.truncate(0)
        file.write("gh")
    os.write(os.open("3-dsync", os.O_WRONLY | os.O_CREAT | os.O_DSYNC), b"abc")
    Path("3-synced-by-a-reader").write_text("abc")
    os.fsync(os.open("3-synced-by-a-reader", os.O_RDONLY))
    with tempfile.NamedTemporaryFile(dir=".", delete=False) as file:
        file.write(b"abc")
    os.rename(file.name, "0-renamed")


os.chdir(os.environ["SQUALL_DATA"])
for message in map(json.loads, sys.stdin):
    body = message["body"]
    if body["type"] == "write":
        write()
    sizes = {name: os.path.getsize(name) for name in os.listdir()}
    body.update(type=body["type"] + "_ok", in_reply_to=body.pop("msg_id"), sizes=sizes)
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
