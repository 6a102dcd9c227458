#!/usr/bin/env python3
"""A grow-only set in SQLite. The arguments are the steps that handle an `add`."""

import json
import os
import sqlite3
import sys

database = sqlite3.connect(os.environ["SQUALL_DATA"] + "/set.db", isolation_level=None)
database.execute("PRAGMA synchronous = EXTRA")
database.execute("CREATE TABLE IF NOT EXISTS elements (element)")
elements = {row[0] for row in database.execute("SELECT element FROM elements")}


def perform(step, element, response):
    if step == "reply":
        print(response, flush=True)
    elif step == "insert":
        database.execute("INSERT INTO elements VALUES (?)", [element])
    elif step == "clear":
        database.execute("DELETE FROM elements")
    elif step == "refill":
        database.execute("INSERT INTO elements SELECT value FROM json_each(?)", [str([*elements])])
    else:
        database.execute(step)


for line in sys.stdin:
    message = json.loads(line)
    request = message["body"]
    body = {"type": request["type"] + "_ok", "in_reply_to": request["msg_id"]}
    if request["type"] == "read":
        body["value"] = sorted(elements)
    response = json.dumps({"src": message["dest"], "dest": message["src"], "body": body})
    if request["type"] == "add":
        elements.add(request["element"])
    for step in sys.argv[1:] if request["type"] == "add" else ["reply"]:
        perform(step, request.get("element"), response)
