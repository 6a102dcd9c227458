"""A store that keeps every key on all servers. Only the leader accepts writes."""

from base import Operation, Reply
from leader_store import LeaderStore


class ReplicatedStore(LeaderStore):
    async def write(self, operation: Operation) -> Reply:
        # Exercise (step 4): refuse the write unless this server is the leader.
        entry, reply = self.new_entry(operation)
        # Exercise (step 5): replace the next line. Reply only once a majority has the entry.
        self.replica.merge([entry])
        return reply
