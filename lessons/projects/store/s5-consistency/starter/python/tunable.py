"""A replicated store in which each read chooses its consistency."""

from typing import Any, Optional

import peers
from base import Operation, Reply
from quorum import serve_quorum_reads
from replicated import ReplicatedStore


async def ask_majority(name: str, message: dict[str, Any]) -> Optional[list[Any]]:
    """Returns the first responses that form a majority, or None if too few servers respond."""
    # Exercise (step 2): broadcast the message and collect the responses.
    return None


class TunableStore(ReplicatedStore):
    def __init__(self) -> None:
        super().__init__()
        serve_quorum_reads(self.replica)
        # A forwarded write is never forwarded again, so it cannot travel in a loop.
        peers.handlers["write"] = super().write

    async def read(self, operation: Operation) -> Reply:
        # Exercise (steps 3 and 4): if the client asks for a strong read, consult a majority.
        # Exercise (step 5): make sure that a majority has the result before returning it.
        return await super().read(operation)

    async def write(self, operation: Operation) -> Reply:
        # Exercise (step 6, optional): forward the write if another server is the leader.
        return await super().write(operation)
