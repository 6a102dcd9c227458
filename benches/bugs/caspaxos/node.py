#!/usr/bin/env python3
"""A lin-kv node: CASPaxos, with one register for each key and no leader.

A proposer obtains promises from a majority, applies the request to the latest accepted state, and
asks a majority to accept the result. The state includes each proposer's latest update, so that a
retry never applies an update twice. Acceptors keep their registers in a journal.

The node is correct without an argument. An argument selects one of the bugs in bugs.toml.
"""

from __future__ import annotations

import json
import os
import sys
from collections import defaultdict
from collections.abc import Callable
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

BUGS = ("failed-cas-skips-accept", "unavailable-after-proposal", "compaction-merges-ballots")
BUG = sys.argv[1] if len(sys.argv) > 1 else None
if BUG is not None and BUG not in BUGS:
    sys.exit(f"unknown bug {BUG}; the bugs are {', '.join(BUGS)}")

# All times are in seconds.
PHASE_TIMEOUT = 0.35
REQUEST_TIMEOUT = 0.9  # no attempt starts for an older request
BACKOFF_MAX = 0.05
COMPACTION_INTERVAL = 32  # in journal records

Body = dict[str, Any]

node = Node()


def error(code: int, text: str) -> Body:
    return RPCError(code, text).body


def majority() -> int:
    return len(node.ids) // 2 + 1


@dataclass
class Register:
    promised: int = 0
    accepted: int = 0
    # Has the ID of each proposer's latest update and, once the key exists, its `value`.
    state: Body = field(default_factory=lambda: {"updates": {}})


class Acceptor:
    """The registers and their journal. A kill loses no written data, so there is no sync."""

    def __init__(self) -> None:
        self.registers: defaultdict[str, Register] = defaultdict(Register)
        self.path = os.path.join(node.data, "journal") if node.data else ""
        self.appended = 0
        if os.path.exists(self.path):
            self.recover()

    def handle(self, request: Body) -> Body:
        """Returns the response to a prepare or accept request. Both are idempotent."""
        register = self.registers[request["key"]]
        if request["ballot"] < register.promised:
            return {"type": "conflict", "promised": register.promised}
        record = {name: request[name] for name in request if name in ("key", "ballot", "state")}
        self.apply(record)
        self.append(record)
        if request["type"] == "accept":
            return {"type": "accepted"}
        return {"type": "promise", "accepted": register.accepted, "state": register.state}

    def apply(self, record: Body) -> None:
        register = self.registers[record["key"]]
        register.promised = record["ballot"]
        if "state" in record:
            register.accepted = record["ballot"]
            register.state = record["state"]

    def append(self, record: Body) -> None:
        if not self.path:
            return
        with open(self.path, "a") as file:
            file.write(json.dumps(record) + "\n")
        self.appended += 1
        if self.appended >= COMPACTION_INTERVAL:
            self.compact()

    def recover(self) -> None:
        with open(self.path) as file:
            for line in file:
                if line.endswith("\n"):
                    self.apply(json.loads(line))
        # Compaction removes a torn last record, which was never acknowledged.
        self.compact()

    def compact(self) -> None:
        records = []
        for key, register in self.registers.items():
            ballot = register.promised if BUG == "compaction-merges-ballots" else register.accepted
            if register.accepted:
                records.append({"key": key, "ballot": ballot, "state": register.state})
            if register.promised > register.accepted:
                records.append({"key": key, "ballot": register.promised})
        with open(self.path + ".new", "w") as file:
            file.write("".join(json.dumps(record) + "\n" for record in records))
        os.replace(self.path + ".new", self.path)
        self.appended = 0


@dataclass
class Operation:
    request: Message
    id: int
    deadline: float
    proposed: bool = False  # whether any acceptor may have accepted its update

    def execute(self, state: Body) -> tuple[Body, Body]:
        """Returns the next state and the client's response."""
        request = self.request
        success = {"type": f"{request.type}_ok"}
        if state["updates"].get(node.id) == self.id:
            return state, success
        if request.type != "write" and "value" not in state:
            return state, error(KEY_DOES_NOT_EXIST, "key does not exist")
        if request.type == "read":
            return state, {**success, "value": state["value"]}
        if request.type == "cas" and state["value"] != request["from"]:
            return state, error(PRECONDITION_FAILED, "the key has another value")
        value = request["to"] if request.type == "cas" else request["value"]
        return {"value": value, "updates": {**state["updates"], node.id: self.id}}, success


class Proposer:
    """Performs this node's operations on one key, one at a time."""

    def __init__(self, key: str) -> None:
        self.key = key
        self.queue: list[Operation] = []
        self.ballot = 0
        self.highest_conflict = 0

    def submit(self, request: Message) -> None:
        self.queue.append(Operation(request, node.fresh(), node.now() + REQUEST_TIMEOUT))
        if len(self.queue) == 1:
            self.prepare()

    def prepare(self) -> None:
        if node.now() >= self.queue[0].deadline:
            self.finish(error(TIMEOUT, "the request timed out"))
            return
        # The local acceptor saves the ballot first, so no later incarnation can use it again.
        highest = max(self.highest_conflict, acceptor.registers[self.key].promised)
        size = len(node.ids)
        self.ballot = (highest // size + 1) * size + node.ids.index(node.id)
        self.run_phase({"type": "prepare"}, self.propose, self.give_up)

    def propose(self, promises: list[Body]) -> None:
        operation = self.queue[0]
        latest = max(promises, key=lambda promise: promise["accepted"])
        state, response = operation.execute(latest["state"])
        if state != latest["state"]:
            operation.proposed = True
        # An operation that changes nothing needs no second phase if its state is already chosen.
        skips_accept = all(promise["accepted"] == latest["accepted"] for promise in promises)
        if BUG == "failed-cas-skips-accept" and response.get("code") == PRECONDITION_FAILED:
            skips_accept = True
        if skips_accept and not operation.proposed:
            self.finish(response)
        else:
            accept = {"type": "accept", "state": state}
            self.run_phase(accept, lambda _: self.finish(response), self.retry)

    def retry(self) -> None:
        node.after(node.random.uniform(0, BACKOFF_MAX), self.prepare)

    def give_up(self) -> None:
        # Another proposer may still complete the proposal of an earlier attempt.
        uncertain = self.queue[0].proposed and BUG != "unavailable-after-proposal"
        code = TIMEOUT if uncertain else TEMPORARILY_UNAVAILABLE
        self.finish(error(code, "no majority is reachable"))

    def finish(self, response: Body) -> None:
        node.reply(self.queue.pop(0).request, response)
        if self.queue:
            self.prepare()

    def run_phase(
        self, body: Body, on_majority: Callable[[list[Body]], None], on_timeout: Callable[[], None]
    ) -> None:
        """Sends a request to all acceptors. Calls one callback, or retries after a conflict."""
        request = {**body, "key": self.key, "ballot": self.ballot}
        votes: list[Body] = []
        done = False

        def count(response: Body) -> None:
            nonlocal done
            if done:
                return
            if response["type"] == "conflict":
                done = True
                self.highest_conflict = max(self.highest_conflict, response["promised"])
                self.retry()
            elif response["type"] == "error":
                # All calls of a phase time out together.
                done = True
                on_timeout()
            else:
                votes.append(response)
                if len(votes) >= majority():
                    done = True
                    on_majority(votes)

        count(acceptor.handle(request))
        if not done:
            for peer in node.peers:
                node.rpc(peer, request, lambda response: count(response.body), PHASE_TIMEOUT)


def on_request(msg: Message) -> None:
    key = json.dumps(msg["key"])
    proposers.setdefault(key, Proposer(key)).submit(msg)


acceptor = Acceptor()
proposers: dict[str, Proposer] = {}
node.on("prepare", "accept")(lambda msg: node.reply(msg, acceptor.handle(msg.body)))
node.on("read", "write", "cas")(on_request)
node.run()
