"""Settings from the environment. Without any, the server runs as a cluster of one."""

import os
from pathlib import Path

HOST = os.environ.get("HOST", "127.0.0.1")
PORT = int(os.environ.get("PORT", "3001"))
DATA_DIR = Path(os.environ.get("DATA_DIR", "data"))
NODE_ID = os.environ.get("NODE_ID", "n1")

# The address of every node by name, including this one: "n1=host:port,n2=host:port".
MEMBERS = dict(
    member.split("=") for member in os.environ.get("MEMBERS", f"{NODE_ID}={HOST}:{PORT}").split(",")
)

# Durations are in seconds. Several heartbeats must fit into the shortest election timeout.
HEARTBEAT_INTERVAL = 0.1
ELECTION_TIMEOUT_MIN = 0.4
ELECTION_TIMEOUT_MAX = 0.8
RPC_TIMEOUT = 0.5
