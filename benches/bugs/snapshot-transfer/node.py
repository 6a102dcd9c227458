#!/usr/bin/env python3
"""A Raft node for lin-kv, with incremental snapshots that are transferred in chunks.

The state machine is divided into shards, and a snapshot has one chunk for each shard. All requests,
including reads, go through the log. Section numbers refer to the extended Raft paper.

It is correct without an argument. An argument selects one of the bugs in bugs.toml.
"""

from __future__ import annotations

import json
import os
import sys

from squall import (
    KEY_DOES_NOT_EXIST,
    PRECONDITION_FAILED,
    TEMPORARILY_UNAVAILABLE,
    TIMEOUT,
    Message,
    Node,
    RPCError,
    Timer,
    fsync,
    sync_folder,
)

BUGS = ("chunks-of-two-snapshots", "install-discards-suffix", "installed-chunks-not-cached")
BUG = sys.argv[1] if len(sys.argv) > 1 else None

HEARTBEAT = 0.1  # seconds
ELECTION = (0.3, 0.6)  # range of the election timeout, in seconds
SNAPSHOT_AFTER = 8  # applied entries in the log
SHARDS = 3
VERSIONS_MAX = 64  # per file; the next save replaces the file


class Store:
    """The state machine: the values, and the latest result of each client."""

    def __init__(self, chunks: list[str]) -> None:
        self.shards: list[dict] = [json.loads(chunk) for chunk in chunks]
        self.dirty: set[int] = set()  # shards that have changed since the last snapshot

    @staticmethod
    def shard_of(name: str) -> int:
        return sum(name.encode()) % SHARDS

    def get(self, name: str) -> dict | None:
        return self.shards[self.shard_of(name)].get(name)

    def put(self, name: str, record: dict) -> None:
        shard = self.shard_of(name)
        self.shards[shard][name] = record
        self.dirty.add(shard)

    def apply(self, command: dict) -> dict:
        """Executes a command at most once (section 8)."""
        name = "session/" + command["client"]
        session = self.get(name)
        if session is None or session["seq"] < command["seq"]:
            session = {"seq": command["seq"], "result": self.execute(command)}
            self.put(name, session)
        if session["seq"] > command["seq"]:
            return RPCError(TIMEOUT, "superseded by a later request").body
        return session["result"]

    def execute(self, command: dict) -> dict:
        name = "key/" + json.dumps(command["key"])
        if command["type"] == "write":
            self.put(name, {"value": command["value"]})
            return {"type": "write_ok"}
        record = self.get(name)
        if record is None:
            return RPCError(KEY_DOES_NOT_EXIST, "no such key").body
        if command["type"] == "read":
            return {"type": "read_ok", "value": record["value"]}
        if record["value"] != command["from"]:
            return RPCError(PRECONDITION_FAILED, "the value differs").body
        self.put(name, {"value": command["to"]})
        return {"type": "cas_ok"}


class Raft:
    def __init__(self, node: Node) -> None:
        self.node = node
        self.saves = {"log": 0, "snapshot": 0}  # counts since the process started
        self.term = 0
        self.voted: str | None = None
        self.base = 0  # the last index in the snapshot
        self.log: list[list] = [[0, None]]  # pairs of a term and a command, starting at `base`
        self.commit = 0
        self.chunks = ["{}"] * SHARDS  # the cached contents of the snapshot file
        self.store = Store(self.chunks)
        self.transfer: int | None = None  # identifies the snapshot that is being received
        self.received: dict[int, str] = {}  # the chunks of that snapshot, by number
        self.role = "follower"
        self.leader: str | None = None
        self.timer: Timer | None = None
        self.votes: set[str] = set()
        self.next: dict[str, int] = {}
        self.match: dict[str, int] = {}
        self.waiting: dict[int, Message] = {}  # the requests of this term, by index
        for name in ("init", "request_vote", "vote", "append", "appended", "chunk"):
            node.on(name)(getattr(self, "on_" + name))
        node.on("read", "write", "cas")(self.on_request)

    @property
    def last(self) -> int:
        return self.base + len(self.log) - 1

    @property
    def quorum(self) -> int:
        return len(self.node.ids) // 2 + 1

    def term_at(self, index: int) -> int | None:
        return self.log[index - self.base][0] if self.base <= index <= self.last else None

    def send(self, peer: str, kind: str, **fields: object) -> None:
        self.node.send(peer, {"type": kind, "term": self.term, **fields})

    # Persistence. A file has one version of its state per line; the last complete line is current.

    def save(self, name: str, fields: list) -> None:
        """Appends a version, or replaces the file atomically if it is large or may be torn."""
        if not self.node.data:
            return
        path = os.path.join(self.node.data, name)
        replace = self.saves[name] % VERSIONS_MAX == 0  # includes the first save after a restart
        self.saves[name] += 1
        with open(path + ".new", "wb") if replace else open(path, "ab") as file:
            file.write(json.dumps(fields).encode() + b"\n")
            file.flush()
            fsync(file.fileno())
        if replace:
            os.replace(path + ".new", path)
            sync_folder(self.node.data)

    def load(self, name: str) -> list | None:
        if not self.node.data:
            return None
        try:
            with open(os.path.join(self.node.data, name), "rb") as file:
                fsync(file.fileno())  # a crash may have preceded the last sync
                return json.loads(file.read().split(b"\n")[-2])
        except FileNotFoundError:
            return None

    def save_log(self) -> None:
        self.save("log", [self.term, self.voted, self.base, self.log])

    def on_init(self, _: Message) -> None:
        if saved := self.load("log"):
            self.term, self.voted, self.base, self.log = saved
        if saved := self.load("snapshot"):
            self.commit, term, self.chunks = saved
            self.store = Store(self.chunks)
            # The snapshot is saved first, so it may be ahead of the log after a crash.
            self.trim_log(self.commit, term)
        self.reset_timer()

    # Elections (section 5.2).

    def reset_timer(self) -> None:
        if self.timer:
            self.timer.cancel()
        if self.role == "leader":
            self.timer = self.node.after(HEARTBEAT, self.heartbeat)
        else:
            self.timer = self.node.after(self.node.random.uniform(*ELECTION), self.campaign)

    def observe(self, term: int) -> None:
        if term <= self.term:
            return
        was_leader = self.role == "leader"
        self.term, self.voted = term, None
        self.role, self.leader = "follower", None
        self.save_log()
        if was_leader:
            self.reset_timer()
            for request in self.waiting.values():
                self.node.reply(request, RPCError(TIMEOUT, "no longer the leader").body)
            self.waiting.clear()

    def campaign(self) -> None:
        self.term, self.voted = self.term + 1, self.node.id
        self.role, self.leader = "candidate", None
        self.votes = set()
        self.save_log()
        self.reset_timer()
        for peer in self.node.peers:
            self.send(peer, "request_vote", last=[self.log[-1][0], self.last])
        self.count_vote(self.node.id)

    def on_request_vote(self, msg: Message) -> None:
        self.observe(msg["term"])
        up_to_date = msg["last"] >= [self.log[-1][0], self.last]
        granted = msg["term"] == self.term and self.voted in (None, msg.src) and up_to_date
        if granted:
            self.voted = msg.src
            self.save_log()
            self.reset_timer()
        self.send(msg.src, "vote", granted=granted)

    def on_vote(self, msg: Message) -> None:
        self.observe(msg["term"])
        if self.role == "candidate" and msg["term"] == self.term and msg["granted"]:
            self.count_vote(msg.src)

    def count_vote(self, voter: str) -> None:
        self.votes.add(voter)
        if len(self.votes) >= self.quorum:
            self.role, self.leader = "leader", self.node.id
            self.next = dict.fromkeys(self.node.peers, self.last + 1)
            self.match = dict.fromkeys(self.node.peers, 0)
            self.reset_timer()
            self.propose(None)

    # Replication (section 5.3).

    def on_request(self, msg: Message) -> None:
        command = {"client": msg.src, "seq": msg["msg_id"], **msg.body}
        del command["msg_id"]
        if self.role == "leader":
            self.waiting[self.last + 1] = msg
            self.propose(command)
        elif "client" in msg:  # another copy of a forwarded request may have taken effect
            raise RPCError(TIMEOUT, "not the leader")
        elif self.leader:
            self.node.rpc(self.leader, command, lambda it: self.node.reply(msg, it.body))
        else:
            raise RPCError(TEMPORARILY_UNAVAILABLE, "no leader")

    def propose(self, command: dict | None) -> None:
        self.log.append([self.term, command])
        self.save_log()
        for peer in self.node.peers:
            # Snapshots are expensive, so they wait for the next heartbeat.
            if self.next[peer] > self.base:
                self.replicate(peer)
        self.advance_commit()

    def heartbeat(self) -> None:
        self.reset_timer()
        for peer in self.node.peers:
            self.replicate(peer)

    def replicate(self, peer: str) -> None:
        prev = self.next[peer] - 1
        if prev < self.base:
            self.send_snapshot(peer)
            return
        entries = self.log[prev + 1 - self.base :]
        term = self.term_at(prev)
        self.send(peer, "append", prev=prev, prev_term=term, entries=entries, commit=self.commit)

    def follow(self, msg: Message) -> bool:
        """Accepts the sender as the leader, or returns False if its term is over."""
        self.observe(msg["term"])
        if msg["term"] < self.term:
            self.send(msg.src, "appended", ok=False, index=self.commit)
            return False
        self.role, self.leader = "follower", msg.src
        self.reset_timer()
        return True

    def on_append(self, msg: Message) -> None:
        if not self.follow(msg):
            return
        prev, entries = msg["prev"], msg["entries"]
        # Entries in the snapshot are committed, so they match the leader's.
        if prev >= self.base and self.term_at(prev) != msg["prev_term"]:
            self.send(msg.src, "appended", ok=False, index=self.commit)
            return
        for index, entry in enumerate(entries, prev + 1):
            if index > self.base and self.term_at(index) != entry[0]:
                self.log[index - self.base :] = entries[index - prev - 1 :]
                self.save_log()
                break
        end = prev + len(entries)
        self.apply(min(msg["commit"], end))
        self.send(msg.src, "appended", ok=True, index=end)

    def on_appended(self, msg: Message) -> None:
        self.observe(msg["term"])
        if self.role != "leader" or msg["term"] != self.term:
            return
        peer, index = msg.src, msg["index"]
        if msg["ok"]:
            self.match[peer] = max(self.match[peer], index)
            self.next[peer] = max(self.next[peer], index + 1)
            self.advance_commit()
        elif index + 1 < self.next[peer]:
            self.next[peer] = index + 1
            self.replicate(peer)

    def advance_commit(self) -> None:
        index = sorted([self.last, *self.match.values()])[-self.quorum]
        if self.term_at(index) == self.term:
            self.apply(index)

    def apply(self, upto: int) -> None:
        while self.commit < upto:
            self.commit += 1
            if command := self.log[self.commit - self.base][1]:
                result = self.store.apply(command)
                if request := self.waiting.pop(self.commit, None):
                    self.node.reply(request, result)
        if self.commit - self.base >= SNAPSHOT_AFTER:
            self.compact()

    # Snapshots (section 7).

    def compact(self) -> None:
        for shard in self.store.dirty:
            self.chunks[shard] = json.dumps(self.store.shards[shard])
        self.store.dirty.clear()
        term = self.log[self.commit - self.base][0]
        self.save("snapshot", [self.commit, term, self.chunks])
        self.trim_log(self.commit, term)
        self.save_log()

    def trim_log(self, index: int, term: int) -> None:
        """Starts the log at a snapshot. Later entries remain if the log matches the snapshot."""
        suffix = self.log[index + 1 - self.base :] if self.term_at(index) == term else []
        self.base = index
        self.log = [[term, None], *suffix]

    def send_snapshot(self, peer: str) -> None:
        last = [self.base, self.log[0][0]]
        for number, chunk in enumerate(self.chunks):
            self.send(peer, "chunk", last=last, number=number, total=SHARDS, data=chunk)

    def on_chunk(self, msg: Message) -> None:
        if not self.follow(msg):
            return
        index, term = msg["last"]
        if index > self.commit:
            # Snapshots at the same index are equal, even if they come from different leaders.
            transfer = msg["total"] if BUG == "chunks-of-two-snapshots" else index
            if transfer != self.transfer:
                self.transfer = transfer
                self.received.clear()
            self.received[msg["number"]] = msg["data"]
            if len(self.received) < msg["total"]:
                return
            self.install(index, term, [chunk for _, chunk in sorted(self.received.items())])
            self.received.clear()
        self.send(msg.src, "appended", ok=True, index=index)

    def install(self, index: int, term: int, chunks: list[str]) -> None:
        self.save("snapshot", [index, term, chunks])
        self.trim_log(index, term)
        if BUG == "install-discards-suffix":
            del self.log[1:]
        self.save_log()
        self.commit = index
        self.store = Store(chunks)
        if BUG != "installed-chunks-not-cached":
            self.chunks = chunks


if __name__ == "__main__":
    if BUG is not None and BUG not in BUGS:
        sys.exit(f"unknown bug {BUG}")
    Raft(Node()).node.run()
