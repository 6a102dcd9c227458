"""Adds a log to your election. The rules for replicating it are in replication.py."""

import os
from abc import abstractmethod
from typing import Callable

from config import DATA_DIR
from election import Election
from log import Log
from messages import AppendRequest, AppendResponse, Entry, VoteRequest, VoteResponse
from tasks import spawn


class LogNode(Election):
    def __init__(self) -> None:
        super().__init__()
        self.log = Log(DATA_DIR)
        # For each peer of a leader: the next entry to send, and the last one known to match.
        self.next_index: dict[str, int] = {}
        self.match_index: dict[str, int] = {}
        self.on_commit: Callable[[], None] = lambda: None
        self._commit_index = 0

    @abstractmethod
    def begin_term(self) -> None: ...

    @abstractmethod
    def advance_commit_index(self) -> None: ...

    @abstractmethod
    def is_up_to_date(self, last_term: int, last_index: int) -> bool: ...

    @property
    def commit_index(self) -> int:
        """The last entry known to be committed. After a restart, it is 0 again."""
        return self._commit_index

    def commit(self, index: int) -> None:
        """Raises the commit index to `index`. Lower values are ignored."""
        if index <= self._commit_index:
            return
        if index > self.log.last_index:
            raise IndexError(f"cannot commit entry {index} in a log of {self.log.last_index}")
        self._commit_index = index
        spawn(self._notify())

    def propose(self, command: object) -> Entry:
        """Appends a command to the leader's log and starts to replicate it. None is a no-op."""
        if self.state != "leader":
            raise RuntimeError("only the leader may create entries")
        entry: Entry = {"index": self.log.last_index + 1, "term": self.term, "command": command}
        self.log.append(entry)
        for peer in self.peers:
            self.send_now(peer)
        self.advance_commit_index()  # A cluster of one gets no responses.
        return entry

    def become_leader(self) -> None:
        super().become_leader()
        self.begin_term()

    def vote_request(self) -> VoteRequest:
        request = super().vote_request()
        request["lastLogIndex"], request["lastLogTerm"] = self.log.last_index, self.log.last_term
        return request

    def handle_vote_request(self, request: VoteRequest) -> VoteResponse:
        if not self.is_up_to_date(request["lastLogTerm"], request["lastLogIndex"]):
            return {"term": self.term, "voteGranted": False}
        return super().handle_vote_request(request)

    def receive_append_request(self, request: AppendRequest) -> AppendResponse:
        """Exits after a wrong acknowledgement, which could corrupt the data unnoticed."""
        response = super().receive_append_request(request)
        promised = [(request["prevLogIndex"], request["prevLogTerm"])]
        promised += [(entry["index"], entry["term"]) for entry in request["entries"]]
        for index, term in promised:
            if response["success"] and self.log.term_at(index) != term:
                print(f"reported success, but entry {index} differs from the leader's", flush=True)
                os._exit(1)
        return response

    async def _notify(self) -> None:
        # This runs as a task, so that `propose` always returns before its entry is reported.
        self.on_commit()
