"""The receiving side of a quorum read. Every server answers these messages, whatever its role."""

from typing import Any

import peers
from messages import lag
from replica import Entry, Replica


def serve_quorum_reads(replica: Replica) -> None:
    async def on_get(message: dict[str, Any]) -> Entry:
        return replica.get(message["key"])

    async def on_repair(message: dict[str, Any]) -> dict[str, Any]:
        await lag(message["sender"])
        # A repair only copies an existing version, so it needs no leader and no fencing.
        replica.merge([message["entry"]])
        return {"ok": True}

    peers.handlers["get"] = on_get
    peers.handlers["repair"] = on_repair
