"""Keys of every Redis type that an old release writes, and that a new one must read unchanged."""

from __future__ import annotations

from contextlib import closing
from typing import Any

from harness.checks import DEADLINE_SECONDS, require
from harness.resp import Connection
from harness.stores import Sample, read_keys

SYSTEMS = ("raft-kv", "store")
# The number of elements in a key, and the bytes of each. The longest key spans several blocks.
SHAPES = [(5, 8), (400, 20), (5, 20_000)]
CALL_SCRIPT = "return redis.call(unpack(ARGV))"
# The changes to a new key of each type. `FIRST` is its first element.
EDITS = {
    "string": ["SETBIT KEY 0 1", "SETRANGE KEY 20 patch", "APPEND KEY tail"],
    "list": ["LPOP KEY", "LSET KEY 1 changed", "LPUSH KEY new"],
    "hash": ["HDEL KEY 2", "HINCRBY KEY count 3", "EXPIRE KEY 86400"],
    "set": ["SREM KEY FIRST", "SPOP KEY"],
    "zset": ["ZINCRBY KEY 2.5 FIRST", "ZPOPMAX KEY"],
    "stream": [
        "XGROUP CREATE KEY workers 0",
        "XREADGROUP GROUP workers w1 COUNT 3 STREAMS KEY >",
        "XACK KEY workers 1-1",
        "XDEL KEY 4-1",
        "XADD KEY * f last",
    ],
}


def write(port: int, prefix: str) -> dict[str, Any]:
    """Writes each type with commands and with scripts. Returns the contents. It is repeatable."""
    contents = {}
    with closing(Connection(port, DEADLINE_SECONDS)) as connection:
        for kind in EDITS:
            for count, size in SHAPES:
                elements = [str(index).ljust(size, "x") for index in range(count)]
                for is_scripted in (False, True):
                    key = f"{prefix}-{kind}-{count}x{size}-{'script' if is_scripted else 'plain'}"
                    _create(connection, Sample(key, kind, elements), is_scripted)
                    contents[key] = _read(connection, key)
                    require(contents[key][0] == kind, f"{key} was not created")
    return contents


def mismatch(port: int, contents: dict[str, Any]) -> str | None:
    """Returns the keys whose contents have changed, if there are any."""
    with closing(Connection(port, DEADLINE_SECONDS)) as connection:
        return ", ".join(key for key in contents if _read(connection, key) != contents[key]) or None


def _create(connection: Connection, sample: Sample, is_scripted: bool) -> None:
    names = {"KEY": sample.key, "FIRST": sample.elements[0]}
    commands = sample.writes()
    commands += [[names.get(word, word) for word in edit.split()] for edit in EDITS[sample.kind]]
    if is_scripted:
        commands = [["EVAL", CALL_SCRIPT, 1, sample.key, *words] for words in commands]
    connection.pipeline([["DEL", sample.key], *commands])


def _read(connection: Connection, key: str) -> tuple[Any, ...]:
    kind, value = read_keys(connection, [key])[key]
    pending = connection.call("XPENDING", key, "workers") if kind == "stream" else None
    return kind, value, pending, connection.call("TTL", key) > 0
