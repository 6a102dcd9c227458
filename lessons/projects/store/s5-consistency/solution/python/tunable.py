"""A replicated store in which each read chooses its consistency."""

from typing import Any, Optional

import peers
from base import Operation, Reply, failure
from config import MAJORITY, NODE_ID
from messages import TIMEOUT, broadcast
from quorum import serve_quorum_reads
from replica import is_newer
from replicated import ReplicatedStore


async def ask_majority(name: str, message: dict[str, Any]) -> Optional[list[Any]]:
    """Returns the first responses that form a majority, or None if too few servers respond."""
    responses = []
    async for response in broadcast(name, message):
        responses.append(response)
        if len(responses) >= MAJORITY:
            return responses
    return None


class TunableStore(ReplicatedStore):
    def __init__(self) -> None:
        super().__init__()
        serve_quorum_reads(self.replica)
        # A forwarded write is never forwarded again, so it cannot travel in a loop.
        peers.handlers["write"] = super().write

    async def read(self, operation: Operation) -> Reply:
        if operation["consistency"] == "eventual":
            return await super().read(operation)
        entries = await ask_majority("get", {"key": operation["key"]})
        if entries is None:
            return failure(503, "Read quorum not reached")
        newest = max(entries, key=lambda entry: entry["version"])
        # If the responses agree, a majority already has the entry.
        if any(is_newer(newest, entry) for entry in entries):
            acks = await ask_majority("repair", {"entry": newest})
            if acks is None:
                return failure(503, "Read repair failed")
        return self.read_reply(newest, "strong")

    async def write(self, operation: Operation) -> Reply:
        leader = self.election.leader_id
        if leader is None or leader == NODE_ID:
            return await super().write(operation)
        try:
            # The leader may itself wait for TIMEOUT before it replies.
            return await peers.call(leader, "write", operation, 1.5 * TIMEOUT)
        except peers.NoResponse:
            return failure(504, "Leader did not respond", outcome="unknown")
