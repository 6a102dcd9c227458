"""Log replication and the commit rule: sections 5.3 and 5.4 of the Raft paper."""

from log_node import LogNode
from messages import AppendRequest, AppendResponse


class Replication(LogNode):
    def begin_term(self) -> None:
        """Called when this node has become the leader."""
        for peer in self.peers:
            self.next_index[peer] = self.log.last_index + 1
            self.match_index[peer] = 0
        # Entries of earlier terms are committed only together with one of this term.
        self.propose(None)

    def append_request(self, peer: str) -> AppendRequest:
        """Returns the leader's next request to `peer`, which also serves as a heartbeat."""
        previous = self.next_index[peer] - 1
        return {
            "term": self.term,
            "leaderId": self.id,
            "prevLogIndex": previous,
            "prevLogTerm": self.log.term_at(previous) or 0,
            "entries": self.log.batch(previous + 1),
            "leaderCommit": self.commit_index,
        }

    def handle_append_request(self, request: AppendRequest) -> AppendResponse:
        """Makes this node's log match the leader's."""
        if not self.accept_leader(request["term"], request["leaderId"]):
            return {"term": self.term, "success": False}
        previous = request["prevLogIndex"]
        if self.log.term_at(previous) != request["prevLogTerm"]:
            return {"term": self.term, "success": False, "conflictIndex": self.conflict(previous)}
        for entry in request["entries"]:
            # A delayed request must not remove entries that match.
            if self.log.term_at(entry["index"]) != entry["term"]:
                self.log.truncate(entry["index"])
                self.log.append(entry)
        # Entries beyond this request may be left over from a deposed leader.
        self.commit(min(request["leaderCommit"], previous + len(request["entries"])))
        return {"term": self.term, "success": True}

    def conflict(self, index: int) -> int:
        """Returns where to resume after a mismatch at `index`, skipping a whole term at once."""
        if index > self.log.last_index:
            return self.log.last_index + 1
        while index > 1 and self.log.term_at(index - 1) == self.log.term_at(index):
            index -= 1
        return max(index, self.commit_index + 1)

    def handle_append_response(
        self, peer: str, request: AppendRequest, response: AppendResponse
    ) -> None:
        """Called only while this node still leads the term in which it sent `request`."""
        if response["success"]:
            # The log may have grown since the request was sent.
            self.match_index[peer] = request["prevLogIndex"] + len(request["entries"])
            self.next_index[peer] = self.match_index[peer] + 1
            self.advance_commit_index()
        else:
            previous = request["prevLogIndex"]
            self.next_index[peer] = max(1, min(previous, response.get("conflictIndex", previous)))
        if self.next_index[peer] <= self.log.last_index:
            self.send_now(peer)

    def advance_commit_index(self) -> None:
        """Commits as much of the leader's log as is safe."""
        for index in range(self.log.last_index, self.commit_index, -1):
            copies = 1 + sum(match >= index for match in self.match_index.values())
            if self.is_majority(copies) and self.log.term_at(index) == self.term:
                self.commit(index)
                return

    def is_up_to_date(self, last_term: int, last_index: int) -> bool:
        """Returns whether a candidate whose log ends with this entry may get this node's vote."""
        return (last_term, last_index) >= (self.log.last_term, self.log.last_index)
