"""Leader election: section 5.2 of the Raft paper."""

import random

from config import ELECTION_TIMEOUT_MAX, ELECTION_TIMEOUT_MIN
from messages import VoteRequest, VoteResponse
from node import Node


class Election(Node):
    def election_timeout(self) -> float:
        """Returns the next timeout in seconds. Called whenever the election timer restarts."""
        return random.uniform(ELECTION_TIMEOUT_MIN, ELECTION_TIMEOUT_MAX)

    def is_majority(self, count: int) -> bool:
        """Returns whether `count` nodes are a majority of the cluster."""
        return 2 * count > len(self.peers) + 1

    def observe_term(self, term: int) -> None:
        """Called with the term of every request and response, before its handler."""
        if term > self.term:
            self.save(term, None)
            self.state = "follower"
            self.leader = None

    def start_election(self) -> None:
        """Called when the election timer of a follower or candidate expires."""
        self.save(self.term + 1, self.id)
        self.state, self.leader = "candidate", None
        self.votes = set()
        self.request_votes()
        self.count_vote(self.id)

    def handle_vote_request(self, request: VoteRequest) -> VoteResponse:
        """Grants or denies this node's vote."""
        candidate = request["candidateId"]
        granted = request["term"] == self.term and self.voted_for in (None, candidate)
        if granted:
            self.save(self.term, candidate)
            self.reset_election_timer()
        return {"term": self.term, "voteGranted": granted}

    def handle_vote_response(self, peer: str, response: VoteResponse) -> None:
        """Called for each response to `request_votes`, however late it arrives."""
        if self.state == "candidate" and response["term"] == self.term and response["voteGranted"]:
            self.count_vote(peer)

    def count_vote(self, voter: str) -> None:
        self.votes.add(voter)
        if self.is_majority(len(self.votes)):
            self.become_leader()

    def accept_leader(self, term: int, leader: str) -> bool:
        """Called for each heartbeat. Returns whether its sender leads the current term."""
        if term < self.term:
            return False
        self.state, self.leader = "follower", leader
        self.reset_election_timer()
        return True
