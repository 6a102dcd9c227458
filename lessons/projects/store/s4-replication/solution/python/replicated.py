"""A store that keeps every key on all servers. Only the leader accepts writes."""

from base import Operation, Reply, failure
from config import MAJORITY
from leader_store import LeaderStore
from messages import broadcast


class ReplicatedStore(LeaderStore):
    async def write(self, operation: Operation) -> Reply:
        if self.election.role != "leader":
            return self.not_leader()
        entry, reply = self.new_entry(operation)
        acks = 0
        async for ack in broadcast("replicate", {"entry": entry}):
            if ack["ok"]:
                acks += 1
            if acks >= MAJORITY:
                return reply
        # At least this replica has the entry, so it may still spread to the others.
        return failure(504, "Write quorum not reached", outcome="unknown")
