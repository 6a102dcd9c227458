"""Single Redis-compatible servers for comparisons, and the contents of their keys."""

from __future__ import annotations

import os
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from .checks import DEADLINE_SECONDS, until
from .cluster import Cluster
from .ports import HOST, accepts, free_port
from .processes import require_running, running
from .resp import Connection

# The command that reads a whole key of each type, and its arguments after the key.
READS = {
    "none": ("GET",),
    "string": ("GET",),
    "list": ("LRANGE", "0", "-1"),
    "hash": ("HGETALL",),
    "set": ("SMEMBERS",),
    "zset": ("ZRANGE", "0", "-1", "WITHSCORES"),
    "stream": ("XRANGE", "-", "+"),
}


@dataclass(frozen=True)
class Store:
    pid: int
    connection: Connection


@contextmanager
def single_member(binary: str, system: str = "raft-kv") -> Iterator[Store]:
    """Runs an empty cluster of one member."""
    with (
        tempfile.TemporaryDirectory(prefix="squall-member-") as directory,
        Cluster(binary, system, Path(directory), ["n1"]) as cluster,
    ):
        cluster.start_all()
        member = cluster.members["n1"]
        cluster.until("a listener", lambda: accepts(member.client_port))
        with closing(Connection(member.client_port, DEADLINE_SECONDS)) as connection:
            cluster.until("a leader", lambda: connection.exchange([["FLUSHALL"]]) == ["OK"])
            yield Store(member.process.pid, connection)


@contextmanager
def redis_server(*flags: str) -> Iterator[Store]:
    """Runs an empty Redis, which stores nothing on disk unless `flags` say so."""
    port = free_port()
    command = ["redis-server", "--bind", HOST, "--port", port, "--save", "", *flags]
    # Redis's Lua compares strings according to the locale.
    env = {**os.environ, "LC_ALL": "C"}
    with (
        tempfile.TemporaryDirectory(prefix="squall-redis-") as directory,
        running(*command, cwd=directory, env=env) as process,
    ):
        until("a listener", lambda: accepts(port), lambda: require_running("Redis", process))
        with closing(Connection(port, DEADLINE_SECONDS)) as connection:
            yield Store(process.pid, connection)


def read_keys(connection: Connection, keys: Sequence[str]) -> dict[str, tuple[str, Any]]:
    """Returns the type and the contents of each key. Hashes and sets are sorted."""
    kinds = connection.pipeline([["TYPE", key] for key in keys])
    reads = [[READS[kind][0], key, *READS[kind][1:]] for key, kind in zip(keys, kinds)]

    contents = {}
    for key, kind, value in zip(keys, kinds, connection.pipeline(reads)):
        if kind == "hash":
            value = sorted(zip(value[::2], value[1::2]))
        elif kind == "set":
            value = sorted(value)
        contents[key] = (kind, value)
    return contents


@dataclass(frozen=True)
class Sample:
    """A key that holds distinct elements. Their indexes serve as fields, scores and stream IDs."""

    key: str
    kind: str
    elements: Sequence[str]

    def writes(self) -> list[list[object]]:
        """Returns the commands that create the key."""
        pairs = list(enumerate(self.elements, 1))
        if self.kind == "string":
            return [["SET", self.key, "".join(self.elements)]]
        if self.kind == "stream":
            return [["XADD", self.key, f"{index}-1", "f", it] for index, it in pairs]

        name = {"list": "RPUSH", "set": "SADD", "hash": "HSET", "zset": "ZADD"}[self.kind]
        if self.kind in ("list", "set"):
            return [[name, self.key, *self.elements]]
        return [[name, self.key, *(word for pair in pairs for word in pair)]]

    def contents(self) -> tuple[str, Any]:
        """Returns the result that `read_keys` must have for the key."""
        pairs = [(str(index), it) for index, it in enumerate(self.elements, 1)]
        values = {
            "string": "".join(self.elements),
            "list": list(self.elements),
            "hash": sorted(pairs),
            "set": sorted(self.elements),
            "zset": [word for score, it in pairs for word in (it, score)],
            "stream": [[f"{index}-1", ["f", it]] for index, it in pairs],
        }
        return self.kind, values[self.kind]
