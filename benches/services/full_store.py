"""Compares one member of `squall run raft-kv` with Redis when both hold much data.

Usage: full_store.py SQUALL ROUNDS [ELEMENTS]. Prints the median microseconds of CPU time per
request, and the resident bytes per element of a collection, in JSON. Both servers sync their
writes before they reply.

Needs Linux and redis-server.
"""

import json
import os
import statistics
import sys
import time
from collections.abc import Iterator
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tests"))
from harness.checks import until
from harness.processes import init_script
from harness.stores import Store, redis_server, single_member

FEW_ELEMENTS = 20_000
MANY_ELEMENTS = 2_000_000
ELEMENTS_PER_COMMAND = 1_000
BITMAP_BYTES = 4_000_000
PIPELINE_LENGTH = 10
PIPELINES_PER_ROUND = 25
# A server is idle if it uses less than this share of a core for `IDLE_SECONDS`.
IDLE_SHARE = 0.05
IDLE_SECONDS = 0.5
# An odd multiplier, which makes the order of the names differ from that of the indexes.
NAME_MULTIPLIER = 2_654_435_761

FILL_COMMANDS = {"list": "RPUSH", "hash": "HSET", "zset": "ZADD", "set": "SADD"}
PUSH = ["RPUSH", "queue", *range(100)]
TAKE = """local jobs = redis.call('LRANGE', KEYS[1], 0, 99)
redis.call('LTRIM', KEYS[1], 100, -1)
return jobs"""
FLIP = "return redis.call('SETBIT', KEYS[1], ARGV[1], 1 - redis.call('GETBIT', KEYS[1], ARGV[1]))"
RETRY = """local job = cjson.decode(redis.call('GET', KEYS[1]))
job.attempts = job.attempts + 1
return redis.call('SET', KEYS[1], cjson.encode(job))"""
JOB = {"id": 17, "task": "resize", "attempts": 0, "arguments": ["photo.jpg", 640, 480]}
QUEUE_REQUESTS: dict[str, list[Any]] = {
    "transaction": [
        PUSH,
        ["MULTI"],
        ["LRANGE", "queue", 0, 99],
        ["LTRIM", "queue", 100, -1],
        ["EXEC"],
    ],
    "script": [PUSH, ["EVAL", TAKE, 1, "queue"]],
}
STRING_REQUESTS: dict[str, list[Any]] = {
    "setbit": [["EVAL", FLIP, 1, "bitmap", BITMAP_BYTES * 4]],
    "cjson": [["EVAL", RETRY, 1, "job"]],
}

# A figure for each server, by metric.
Results = Iterator[tuple[str, dict[str, float]]]


def start_redis() -> AbstractContextManager[Store]:
    return redis_server("--appendonly", "yes", "--appendfsync", "always")


def cpu_seconds(store: Store) -> float:
    # The result of `clock_getcpuclockid`, which Python does not expose.
    return time.clock_gettime(~store.pid << 3 | 2)


def resident_bytes(store: Store) -> int:
    pages = int(Path(f"/proc/{store.pid}/statm").read_text().split()[1])
    return pages * os.sysconf("SC_PAGE_SIZE")


def await_idle(store: Store) -> None:
    """Keeps the snapshot that may follow a fill out of the measurement."""

    def is_idle() -> bool:
        before = cpu_seconds(store)
        time.sleep(IDLE_SECONDS)
        return cpu_seconds(store) - before < IDLE_SHARE * IDLE_SECONDS

    until("an idle server", is_idle)


def add_elements(store: Store, kind: str, key: str, first: int) -> None:
    words: list[object] = []
    for index in range(first, first + ELEMENTS_PER_COMMAND):
        name = f"item:{index * NAME_MULTIPLIER % (1 << 32):08x}"
        words += {"hash": [name, index], "zset": [index, name]}.get(kind, [name])
    store.connection.call(FILL_COMMANDS[kind], key, *words)


def compare(stores: dict[str, Store], request: list[Any], rounds: int) -> dict[str, float]:
    """Returns each server's median microseconds per request, from alternating rounds."""
    costs: dict[str, list[float]] = {name: [] for name in stores}
    for _ in range(rounds):
        for name, store in stores.items():
            before = cpu_seconds(store)
            for _ in range(PIPELINES_PER_ROUND):
                store.connection.pipeline(request * PIPELINE_LENGTH)
            seconds = cpu_seconds(store) - before
            costs[name].append(seconds * 1e6 / (PIPELINES_PER_ROUND * PIPELINE_LENGTH))
    return {name: statistics.median(values) for name, values in costs.items()}


def measure_queue(binary: str, rounds: int, elements: int) -> Results:
    kinds = list(FILL_COMMANDS)
    with single_member(binary) as small, single_member(binary) as large, start_redis() as peer:
        for store, count in (small, FEW_ELEMENTS), (large, elements), (peer, elements):
            store.connection.call("RPUSH", "queue", *range(ELEMENTS_PER_COMMAND))
            for number, first in enumerate(range(0, count, ELEMENTS_PER_COMMAND)):
                add_elements(store, kinds[number % len(kinds)], f"other:{number}", first)
            await_idle(store)

        for metric, request in QUEUE_REQUESTS.items():
            yield metric, compare({"small": small, "squall": large, "peer": peer}, request, rounds)


def measure_strings(binary: str, rounds: int) -> Results:
    with single_member(binary) as member, start_redis() as peer:
        for store in member, peer:
            store.connection.call("MSET", "bitmap", "x" * BITMAP_BYTES, "job", json.dumps(JOB))
            await_idle(store)

        for metric, request in STRING_REQUESTS.items():
            yield metric, compare({"squall": member, "peer": peer}, request, rounds)


def measure_memory(binary: str, elements: int) -> Results:
    def bytes_per_element(store: Store, kind: str) -> float:
        before = resident_bytes(store)
        for first in range(0, elements, ELEMENTS_PER_COMMAND):
            add_elements(store, kind, "collection", first)
        await_idle(store)
        return (resident_bytes(store) - before) / elements

    for kind in "list", "hash", "zset":
        # New servers have no freed memory to reuse.
        with single_member(binary) as member, start_redis() as peer:
            stores = {"squall": member, "peer": peer}
            yield kind, {name: bytes_per_element(store, kind) for name, store in stores.items()}


def main() -> None:
    binary = sys.argv[1]
    rounds = int(sys.argv[2])
    elements = int(sys.argv[3]) if len(sys.argv) > 3 else MANY_ELEMENTS
    init_script()

    results = dict(measure_queue(binary, rounds, elements))
    results.update(measure_strings(binary, rounds))
    results.update(measure_memory(binary, elements // 2))
    print(json.dumps(results))


main()
