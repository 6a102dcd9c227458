#!/usr/bin/env python3
"""Correct: leaves logging and recovery to SQLite."""

import os
import sqlite3

from squall import Node

node = Node()
db = sqlite3.connect(os.path.join(os.environ["SQUALL_DATA"], "store.db"), isolation_level=None)
db.execute("PRAGMA journal_mode = WAL")
db.execute("PRAGMA synchronous = FULL")  # syncs every commit
db.execute("CREATE TABLE IF NOT EXISTS store (key INTEGER PRIMARY KEY, value INTEGER)")


@node.on("read")
def read(msg):
    row = db.execute("SELECT value FROM store WHERE key = ?", [msg["key"]]).fetchone()
    node.reply(msg, {"type": "read_ok", "value": row[0] if row else None})


@node.on("write", "delete")
def change(msg):
    db.execute("REPLACE INTO store VALUES (?, ?)", [msg["key"], msg.body.get("value")])
    node.reply(msg, {"type": f"{msg.type}_ok"})


node.run()
