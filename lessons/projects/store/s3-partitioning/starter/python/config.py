"""Settings from the environment. The defaults describe a cluster of one server."""

import os
from pathlib import Path

HOST = os.environ.get("HOST", "127.0.0.1")
PORT = int(os.environ.get("PORT", "4000"))
DATA_DIR = Path(os.environ.get("DATA_DIR", "data"))
NODE_ID = os.environ.get("NODE_ID", "n1")

# The address of every server, including this one, written as n1=HOST:PORT,n2=HOST:PORT.
_members = os.environ.get("MEMBERS", f"{NODE_ID}={HOST}:{PORT}")
MEMBERS = dict(member.split("=") for member in _members.split(","))
PEERS = [name for name in MEMBERS if name != NODE_ID]
MAJORITY = len(MEMBERS) // 2 + 1


def log(text: str) -> None:
    print(f"{NODE_ID}: {text}", flush=True)
