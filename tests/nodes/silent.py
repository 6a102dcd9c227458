#!/usr/bin/env python3
"""Answers `init`, and nothing else."""

import json
import sys

for line in sys.stdin:
    message = json.loads(line)
    if message["body"]["type"] == "init":
        body = {"type": "init_ok", "in_reply_to": message["body"]["msg_id"]}
        answer = {"src": message["dest"], "dest": message["src"], "body": body}
        print(json.dumps(answer), flush=True)
