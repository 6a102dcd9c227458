"""A server's term, vote, role and timers. The election rules are in election.py."""

import asyncio
import random
import time
from abc import ABC, abstractmethod
from typing import Any, Optional

import peers
from config import NODE_ID, log
from disk import DurableMap
from messages import lag, spawn
from replica import Replica

HEARTBEAT_INTERVAL = 0.2
# Each timeout is random, between this and twice this, so that candidates rarely collide.
ELECTION_TIMEOUT = 0.75
TICK = 0.02


class Member(ABC):
    def __init__(self, replica: Replica) -> None:
        self.replica = replica
        # A server that forgot its vote in a restart could vote twice in one term.
        self.disk = DurableMap("election")
        saved = self.disk.items.get("state", [0, None])
        self.term: int = saved[0]
        self.voted_for: Optional[str] = saved[1]
        self.role = "follower"
        self.leader_id: Optional[str] = None
        self._sequence = 0
        self._deadline = 0.0

    @abstractmethod
    def grant_vote(self, term: int, candidate: str) -> bool: ...

    @abstractmethod
    async def campaign(self) -> None: ...

    @abstractmethod
    async def heartbeat(self, term: int) -> None: ...

    def start(self) -> None:
        peers.handlers["vote"] = self._on_vote
        peers.handlers["heartbeat"] = self._on_heartbeat
        peers.handlers["replicate"] = self._on_replicate
        self._reset_timer()
        spawn(self._run_timer())

    def save_vote(self, candidate: str) -> None:
        """Durably records this term's vote, and gives the candidate time to win."""
        self._save(self.term, candidate)
        self._reset_timer()

    def become_candidate(self) -> int:
        """Starts the next term, in which this server has not voted yet, and returns it."""
        self._observe(self.term + 1)
        self.role = "candidate"
        return self.term

    def become_leader(self, term: int, votes: list[Any]) -> None:
        """Merges the voters' entries and leads, unless the election is already over."""
        if self.term != term or self.role != "candidate":
            return
        for vote in votes:
            self.replica.merge(vote["entries"])
        self.role, self.leader_id = "leader", NODE_ID
        log(f"leading term {term}")
        spawn(self._run_heartbeats(term))

    def step_down(self, term: int) -> None:
        """Becomes a follower if this server is still the leader of `term`."""
        if self._leads(term):
            self.role, self.leader_id = "follower", None
            self._reset_timer()
            log(f"no longer leading term {term}")

    def next_version(self) -> list[int]:
        """Returns a new version. It is unique because each term has at most one leader."""
        if self.role != "leader":
            raise RuntimeError("only the leader may assign versions")
        self._sequence += 1
        return [self.term, self._sequence]

    async def _on_vote(self, message: dict[str, Any]) -> dict[str, Any]:
        self._observe(message["term"])
        granted = self.grant_vote(message["term"], message["sender"])
        return {"granted": granted, "entries": self.replica.entries() if granted else []}

    async def _on_heartbeat(self, message: dict[str, Any]) -> dict[str, Any]:
        return {"ok": self._accept_leader(message["term"], message["sender"])}

    async def _on_replicate(self, message: dict[str, Any]) -> dict[str, Any]:
        await lag(message["sender"])
        entry = message["entry"]
        ok = self._accept_leader(entry["version"][0], message["sender"])
        if ok:
            self.replica.merge([entry])
        return {"ok": ok}

    def _accept_leader(self, term: int, leader: str) -> bool:
        self._observe(term)
        # Fencing: once a majority is in a later term, the old leader cannot complete a write.
        if term < self.term:
            return False
        if leader not in (NODE_ID, self.leader_id):
            self.role, self.leader_id = "follower", leader
            log(f"following {leader} in term {term}")
        self._reset_timer()
        return True

    def _observe(self, term: int) -> None:
        if not isinstance(term, int):
            raise TypeError("the term must be an integer")
        if term > self.term:
            self.step_down(self.term)
            self._save(term, None)
            self.role, self.leader_id = "follower", None

    def _save(self, term: int, voted_for: Optional[str]) -> None:
        self.disk.set("state", [term, voted_for])
        self.term, self.voted_for = term, voted_for

    def _leads(self, term: int) -> bool:
        return self.role == "leader" and self.term == term

    def _reset_timer(self) -> None:
        self._deadline = time.monotonic() + ELECTION_TIMEOUT * (1 + random.random())

    async def _run_timer(self) -> None:
        while True:
            await asyncio.sleep(TICK)
            if self.role != "leader" and time.monotonic() >= self._deadline:
                self._reset_timer()
                spawn(self.campaign())

    async def _run_heartbeats(self, term: int) -> None:
        while self._leads(term):
            # A slow follower must not delay the next heartbeat to the other one.
            spawn(self.heartbeat(term))
            await asyncio.sleep(HEARTBEAT_INTERVAL)
