"""A store that keeps each key on exactly one server, its owner."""

import time

import peers
from base import Operation, Reply, Store, failure
from config import MEMBERS, NODE_ID, log
from ring import Ring
from shard import Shard

TIMEOUT = 1.0
# After a failed call, requests for that owner are refused for this many seconds.
COOLDOWN = 2.0


class PartitionedStore(Store):
    def __init__(self) -> None:
        self.ring = Ring(list(MEMBERS))
        self.shard = Shard()
        self.retry_at: dict[str, float] = {}
        # A forwarded operation goes straight to the shard, so it cannot travel in a loop.
        peers.handlers["execute"] = self.shard.execute

    def local_keys(self) -> list[str]:
        return list(self.shard.values.items)

    async def handle(self, operation: Operation) -> Reply:
        owner = self.ring.owner(operation["key"])
        if owner == NODE_ID:
            return await self.shard.execute(operation)
        if self.is_suspected(owner):
            # Nothing was sent, so the operation certainly had no effect.
            return failure(503, "Owner unavailable", owner=owner)
        try:
            return await peers.call(owner, "execute", operation, TIMEOUT)
        except peers.NoResponse:
            if not self.is_suspected(owner):
                log(f"{owner} does not respond")
            self.retry_at[owner] = time.monotonic() + COOLDOWN
            return failure(504, "Owner did not respond", owner=owner, outcome="unknown")

    def is_suspected(self, owner: str) -> bool:
        return time.monotonic() < self.retry_at.get(owner, 0)
