#!/usr/bin/env python3
"""A lin-kv node: a leader replicates its state, and followers cache reads under leases.

A majority's acknowledgments give the leader a lease. Within that lease, it grants each follower a
session, and tracks the keys that the session has read. An update commits once a majority has it and
every cached copy is invalidated or has expired. Nodes vote at any time, but report how long earlier
leases may last, and the new leader waits that long.

The node is correct without an argument. An argument selects one of the bugs in bugs.toml.
"""

from __future__ import annotations

import json
import os
import sys
from dataclasses import dataclass, field
from typing import Any

from squall import (
    KEY_DOES_NOT_EXIST,
    PRECONDITION_FAILED,
    TEMPORARILY_UNAVAILABLE,
    TIMEOUT,
    Message,
    Node,
    RPCError,
)

BUGS = ("cache-outlives-session", "fill-after-invalidation", "vote-omits-own-lease")
BUG = sys.argv[1] if len(sys.argv) > 1 else None
if BUG is not None and BUG not in BUGS:
    sys.exit(f"unknown bug {BUG}; the bugs are {', '.join(BUGS)}")

# All times are in seconds.
LEASE = 1.0
MARGIN = 0.02  # a holder stops using its lease this much earlier, because clocks are rounded
TICK = 0.2
ELECTION_TIMEOUT = 1.2
ELECTION_JITTER = 0.6

Body = dict[str, Any]

node = Node()


def majority() -> int:
    return len(node.ids) // 2 + 1


def reached_by_majority(progress: dict[str, float]) -> float:
    return sorted(progress.get(name, -1) for name in node.ids)[-majority()]


def execute(values: Body, key: str, request: Body) -> tuple[Body, Body]:
    """Returns the next values and the client's response."""
    if request["type"] == "write":
        return {**values, key: request["value"]}, {"type": "write_ok"}
    if key not in values:
        return values, RPCError(KEY_DOES_NOT_EXIST, "key does not exist").body
    if request["type"] == "read":
        return values, {"type": "read_ok", "value": values[key]}
    if values[key] != request["from"]:
        return values, RPCError(PRECONDITION_FAILED, "the key has another value").body
    return {**values, key: request["to"]}, {"type": "cas_ok"}


@dataclass
class Session:
    id: list[int]  # the ballot and an increasing number
    expires: float = 0.0
    keys: set[str] = field(default_factory=set)


@dataclass
class Update:
    version: int
    key: str
    values: Body
    request: Message
    response: Body
    holders: dict[str, Session]  # the followers that may still have the old value


class Leader:
    """The volatile state of one ballot. Obtaining the lease also commits the initial values."""

    def __init__(self, ballot: int, ready_at: float) -> None:
        self.ballot = ballot
        self.ready_at = ready_at
        self.committed = replica.values
        self.grants: dict[str, float] = {}  # expiration times, by node
        self.versions: dict[str, float] = {}
        self.sessions: dict[str, Session] = {}
        self.updates: list[Update] = []
        self.forwarded: set[tuple[str, int]] = set()

    def replicate(self) -> None:
        version = replica.stamp[1]
        expires = node.now() + LEASE
        # Sessions remain valid after their leader steps down.
        if BUG != "vote-omits-own-lease":
            replica.leases_end = expires

        def acknowledge(name: str) -> None:
            self.grants[name] = max(expires - MARGIN, self.grants.get(name, 0))
            self.versions[name] = max(version, self.versions.get(name, 0))
            self.commit()

        def on_response(response: Message) -> None:
            if response.type == "replicated":
                acknowledge(response.src)
            elif response.type == "refused" and replica.leader is self:
                replica.step_down()

        body = {"type": "replicate", "stamp": replica.stamp, "values": replica.values}
        for peer in node.peers:
            node.rpc(peer, body, on_response)
        acknowledge(node.id)

    def invalidate(self, update: Update) -> None:
        def on_response(response: Message) -> None:
            if response.type == "invalidated":
                update.holders.pop(response.src, None)
                self.commit()

        for holder in update.holders:
            node.rpc(holder, {"type": "invalidate", "key": update.key}, on_response)

    def commit(self) -> None:
        while self.updates and self.updates[0].version <= reached_by_majority(self.versions):
            if any(node.now() < session.expires for session in self.updates[0].holders.values()):
                return
            update = self.updates.pop(0)
            self.committed = update.values
            node.reply(update.request, update.response)

    def on_renew(self, msg: Message) -> None:
        session = self.sessions.get(msg.src)
        if not session or node.now() >= session.expires:
            session = self.sessions[msg.src] = Session([self.ballot, node.fresh()])
        # A follower that does not acknowledge invalidations must not block updates forever.
        if not any(update.holders.get(msg.src) is session for update in self.updates):
            session.expires = reached_by_majority(self.grants)
        seconds = session.expires - node.now()
        node.reply(msg, {"type": "renewed", "session": session.id, "seconds": seconds})

    def serve(self, msg: Message, request: Body) -> None:
        if not self.ready_at <= node.now() < reached_by_majority(self.grants):
            raise RPCError(TEMPORARILY_UNAVAILABLE, "the leader does not hold the lease")
        key = json.dumps(request["key"])
        if request["type"] == "read":
            _, response = execute(self.committed, key, request)
            session = self.sessions.get(msg.src)
            if session and all(update.key != key for update in self.updates):
                session.keys.add(key)
                response["session"] = session.id
            node.reply(msg, response)
            return
        # A failed comparison may depend on uncommitted updates, so it is replicated, too.
        values, response = execute(replica.values, key, request)
        replica.adopt([self.ballot, replica.stamp[1] + 1], values)
        holders = {name: session for name, session in self.sessions.items() if key in session.keys}
        for session in holders.values():
            session.keys.remove(key)
        self.updates.append(Update(replica.stamp[1], key, values, msg, response, holders))
        self.invalidate(self.updates[-1])
        self.replicate()


class Cache:
    """A follower's responses to reads. Its replica cannot serve them: it may be uncommitted."""

    def __init__(self) -> None:
        self.session = Session([0, 0])
        self.responses: dict[str, Body] = {}
        self.invalidated_at: dict[str, float] = {}

    def renew(self, leader: str) -> None:
        sent_at = node.now()

        def on_response(response: Message) -> None:
            if response.error or response["session"] < self.session.id:
                return
            if response["session"] != self.session.id:
                if BUG != "cache-outlives-session" or response["session"][0] != self.session.id[0]:
                    self.responses.clear()
                self.session = Session(response["session"])
            self.session.expires = max(self.session.expires, sent_at + response["seconds"] - MARGIN)

        node.rpc(leader, {"type": "renew"}, on_response)

    def on_invalidate(self, msg: Message) -> None:
        self.responses.pop(msg["key"], None)
        self.invalidated_at[msg["key"]] = node.now()
        node.reply(msg, {"type": "invalidated"})

    def serve(self, msg: Message, leader: str) -> None:
        key = json.dumps(msg["key"])
        if msg.type == "read" and key in self.responses and node.now() < self.session.expires:
            node.reply(msg, self.responses[key])
            return
        sent_at = node.now()

        def on_response(response: Message) -> None:
            # An invalidation may have overtaken this response.
            since = node.now() - TICK if BUG == "fill-after-invalidation" else sent_at
            current = self.invalidated_at.get(key, -1) < since
            if response.body.pop("session", None) == self.session.id and current:
                self.responses[key] = response.body
            node.reply(msg, response.body)

        forward = {"type": "forward", "ballot": replica.promised, "request": msg.body}
        node.rpc(leader, forward, on_response)


class Replica:
    """The durable state and the elections. A ballot has at most one leader, in one incarnation."""

    def __init__(self) -> None:
        self.path = os.path.join(node.data, "state") if node.data else ""
        self.promised = 0
        self.stamp = [0, 0]  # ballot and version
        self.values: Body = {}
        self.leases_end = 0.0  # no lease that this node has supported lasts longer
        self.election_at = 0.0
        self.highest_ballot = 0
        self.leader: Leader | None = None
        self.following: str | None = None
        if os.path.exists(self.path):
            with open(self.path) as file:
                self.promised, self.stamp, self.values = json.load(file)
            self.leases_end = LEASE
            self.election_at = ELECTION_TIMEOUT

    def start(self) -> None:
        self.election_at += node.ids.index(node.id) * ELECTION_JITTER
        node.every(TICK, self.tick)

    def save(self) -> None:
        """Replaces the file atomically. A kill loses no written data, so there is no sync."""
        if self.path:
            with open(self.path + ".new", "w") as file:
                file.write(json.dumps([self.promised, self.stamp, self.values]))
            os.replace(self.path + ".new", self.path)

    def adopt(self, stamp: list[int], values: Body) -> None:
        self.promised, self.stamp, self.values = stamp[0], stamp, values
        self.save()

    def tick(self) -> None:
        if self.leader:
            self.leader.replicate()
            for update in self.leader.updates:
                self.leader.invalidate(update)
        elif node.now() >= self.election_at:
            self.campaign()
        elif self.following:
            cache.renew(self.following)

    def step_down(self) -> None:
        while self.leader and self.leader.updates:
            node.reply(self.leader.updates.pop().request, RPCError(TIMEOUT, "new leader").body)
        self.leader = self.following = None
        self.election_at = node.now() + ELECTION_TIMEOUT + node.random.uniform(0, ELECTION_JITTER)

    def vote(self) -> Body:
        wait = self.leases_end - node.now()
        return {"type": "vote", "stamp": self.stamp, "values": self.values, "wait": wait}

    def campaign(self) -> None:
        """Collects votes. The candidate votes last, so isolation does not raise its promise."""
        self.step_down()
        size = len(node.ids)
        highest = max(self.highest_ballot, self.promised)
        ballot = self.highest_ballot = (highest // size + 1) * size + node.ids.index(node.id)
        votes: list[Body] = []

        def count(response: Body) -> None:
            self.highest_ballot = max(self.highest_ballot, response.get("promised", 0))
            if response.get("type") == "vote":
                votes.append(response)
            if len(votes) + 1 >= majority() and ballot > self.promised:
                self.step_down()
                votes.append(self.vote())
                self.adopt([ballot, 0], max(votes, key=lambda vote: vote["stamp"])["values"])
                self.leader = Leader(ballot, node.now() + max(vote["wait"] for vote in votes))
                self.leader.replicate()

        for peer in node.peers:
            node.rpc(peer, {"type": "elect", "ballot": ballot}, lambda msg: count(msg.body))
        count({})  # a single node needs no other vote

    def on_elect(self, msg: Message) -> None:
        if msg["ballot"] <= self.promised:
            node.reply(msg, {"type": "refused", "promised": self.promised})
            return
        self.step_down()
        self.promised = msg["ballot"]
        self.save()
        node.reply(msg, self.vote())

    def on_replicate(self, msg: Message) -> None:
        if msg["stamp"][0] < self.promised:
            node.reply(msg, {"type": "refused"})
            return
        self.step_down()
        if msg["stamp"] > self.stamp:
            self.adopt(msg["stamp"], msg["values"])
        self.following = msg.src
        self.leases_end = node.now() + LEASE
        node.reply(msg, {"type": "replicated"})

    def on_forward(self, msg: Message) -> None:
        if not self.leader or self.leader.ballot != msg["ballot"]:
            # The outcome is unknown, because an earlier copy may have taken effect.
            raise RPCError(TIMEOUT, "new leader")
        if (msg.src, msg["msg_id"]) not in self.leader.forwarded:
            self.leader.forwarded.add((msg.src, msg["msg_id"]))
            self.leader.serve(msg, msg["request"])

    def on_request(self, msg: Message) -> None:
        if self.leader:
            self.leader.serve(msg, msg.body)
        elif self.following:
            cache.serve(msg, self.following)
        else:
            raise RPCError(TEMPORARILY_UNAVAILABLE, "the leader is unknown")


replica: Replica = Replica()
cache: Cache = Cache()
node.on("init")(lambda _: replica.start())
node.on("elect")(replica.on_elect)
node.on("replicate")(replica.on_replicate)
node.on("renew")(lambda msg: replica.leader.on_renew(msg) if replica.leader else None)
node.on("invalidate")(cache.on_invalidate)
node.on("forward")(replica.on_forward)
node.on("read", "write", "cas")(replica.on_request)
node.run()
