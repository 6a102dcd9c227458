"""Leader election: section 5.2 of the Raft paper."""

from config import ELECTION_TIMEOUT_MAX, ELECTION_TIMEOUT_MIN
from messages import VoteRequest, VoteResponse
from node import Node


class Election(Node):
    def election_timeout(self) -> float:
        """Returns the next timeout in seconds. Called whenever the election timer restarts."""
        # Exercise (step 1): choose a random timeout between these limits.
        return (ELECTION_TIMEOUT_MIN + ELECTION_TIMEOUT_MAX) / 2

    def is_majority(self, count: int) -> bool:
        """Returns whether `count` nodes are a majority of the cluster."""
        # Exercise (step 2): the cluster is `self.peers` plus this node.
        return False

    def observe_term(self, term: int) -> None:
        """Called with the term of every request and response, before its handler."""
        # Exercise (step 3): enter a later term as a follower.

    def start_election(self) -> None:
        """Called when the election timer of a follower or candidate expires."""
        # Exercise (step 4): become a candidate in the next term, and request votes.

    def handle_vote_request(self, request: VoteRequest) -> VoteResponse:
        """Grants or denies this node's vote."""
        # Exercise (step 5): vote for at most one candidate per term.
        return {"term": self.term, "voteGranted": False}

    def handle_vote_response(self, peer: str, response: VoteResponse) -> None:
        """Called for each response to `request_votes`, however late it arrives."""
        # Exercise (step 6): count the vote, and become the leader with a majority.

    def accept_leader(self, term: int, leader: str) -> bool:
        """Called for each heartbeat. Returns whether its sender leads the current term."""
        # Exercise (step 7): follow the sender, unless its term has ended.
        return False
