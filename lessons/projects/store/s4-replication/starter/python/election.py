"""The election rules. Member calls these methods when a message arrives or a timer fires."""

from member import Member
from messages import broadcast


class Election(Member):
    def grant_vote(self, term: int, candidate: str) -> bool:
        """Decides on a request for a vote. `self.term` is already at least `term`."""
        # Exercise (step 2): vote for at most one candidate per term.
        return False

    async def campaign(self) -> None:
        """Runs when no leader has been heard from for an election timeout."""
        # Exercise (step 3): start a new term, ask for votes, and lead if a majority agrees.

    async def heartbeat(self, term: int) -> None:
        """Runs at regular intervals while this server is the leader of `term`."""
        # Exercise (step 6, optional): step down unless a majority responds with "ok".
        async for _ in broadcast("heartbeat", {"term": term}):
            pass
