"""Starts the agent, which ships one host's log to the collector."""

import os
import socket
from pathlib import Path

from client import Client
from shipper import ship

LOG_FILE = Path(os.environ.get("LOG_FILE", "app.log"))
COLLECTOR = os.environ.get("COLLECTOR", "127.0.0.1:4000")
# The collector keeps one position for each name, so every agent needs its own.
HOST_NAME = os.environ.get("HOST_NAME", socket.gethostname())

if __name__ == "__main__":
    print(f"shipping {LOG_FILE} to {COLLECTOR} as {HOST_NAME}", flush=True)
    ship(LOG_FILE, Client(COLLECTOR, HOST_NAME))
