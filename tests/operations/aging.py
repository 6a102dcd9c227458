"""Ages a half-full store of three members, and then restarts each of them under load.

The store is filled to half of --max-memory with mixed collections. Ten times as much is then
created, and deleted or left to expire. The drill fails if a write is refused, if a member's
resident size does not level off, if a restart causes an error on another member, or if
acknowledged data is missing. Needs Linux.
"""

from __future__ import annotations

import argparse
import itertools
import random
import sys
import tempfile
import threading
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
import signals
from descriptors import SYSTEMS
from harness.checks import DEADLINE_SECONDS, Failure, require
from harness.cluster import Cluster, Member
from harness.processes import init_script, log_tails, program
from harness.resp import Connection
from harness.stores import Sample, read_keys
from protocols import RETRYABLE

MIB = 1 << 20
# Each round writes elements whose total length is half of the limit.
ROUNDS = 10
BATCH_BYTES = 2 * MIB
PIPELINE_LENGTH = 500
KINDS = ["list", "hash", "set", "zset", "stream", "string"]
# The number of elements in a key, and the bytes of each.
SHAPES = [(4, 30), (20, 200), (500, 40), (100, 2_000), (4, 50_000)]
# Each entry of a stream takes a command, so longer streams would dominate the drill's time.
STREAM_ENTRIES_MAX = 10
# The number of small hashes that expire together, per MiB of the limit.
SESSIONS_PER_MIB = 200
# These rounds follow that expiry, and write only the largest elements. A member that frees a fixed
# number of elements for each write then falls behind.
LARGE_ROUNDS = range(4, 8)
REMOVALS = [
    "DEL KEY",
    "UNLINK KEY",
    "PEXPIRE KEY 1",
    "PEXPIRE KEY 20",
    "SET KEY replaced PX 1",
    "MULTI / EXISTS KEY / DEL KEY / EXEC",
    "EVAL redis.call('DEL',KEYS[1]) 1 KEY",
]

# Both bounds are multiples of the limit. The growth is that of the peak in the last half of the
# rounds, which write 2.5 times the limit.
GROWTH_MAX = 0.5
RESIDENT_MAX = 4

# Each writer completes this many pipelines while a member is down.
PIPELINES = 10
# The delay between a writer's pipelines, which keeps a slow restart from filling the store.
PACE_SECONDS = 0.01
PUSH_SCRIPT = "return redis.call('RPUSH', KEYS[1], ARGV[1])"
WRITER_KEYS = 12
# Under load, a follower may always lack the entries of both writers' latest pipelines.
LAG_MAX = 2 * WRITER_KEYS


def connect(member: Member) -> closing[Connection]:
    return closing(Connection(member.client_port, DEADLINE_SECONDS))


def chunks(items: Sequence[Any]) -> Iterator[Sequence[Any]]:
    return (items[at : at + PIPELINE_LENGTH] for at in range(0, len(items), PIPELINE_LENGTH))


def send(connection: Connection, commands: Sequence[Any]) -> list[Any]:
    return [reply for chunk in chunks(commands) for reply in connection.pipeline(chunk)]


class Writer:
    """Appends to its own lists through one member, with commands, scripts and transactions."""

    def __init__(self, member: Member, name: str) -> None:
        self.member = member
        self.keys = [f"{name}:{number}" for number in range(WRITER_KEYS)]
        self.completed = 0
        self.slowest_seconds = 0.0

    def run(self, stop: threading.Event) -> None:
        try:
            with connect(self.member) as connection:
                while not stop.wait(PACE_SECONDS):
                    self.append(connection)
        except RETRYABLE as error:
            raise Failure(f"{self.member.name} stayed up, but its client got {error!r}") from None

    def append(self, connection: Connection) -> None:
        commands: list[Any] = [["RPUSH", key, self.completed] for key in self.keys[::3]]
        commands += [["EVAL", PUSH_SCRIPT, 1, key, self.completed] for key in self.keys[1::3]]
        for key in self.keys[2::3]:
            commands += [["MULTI"], ["RPUSH", key, self.completed], ["LLEN", key], ["EXEC"]]
        commands += [["LLEN", key] for key in self.keys]

        began = time.monotonic()
        lengths = connection.pipeline(commands)[-WRITER_KEYS:]
        self.slowest_seconds = max(self.slowest_seconds, time.monotonic() - began)
        self.completed += 1
        require(set(lengths) == {self.completed}, f"{self.completed} appends left {lengths}")

    def acknowledged(self) -> list[Sample]:
        return [Sample(key, "list", list(map(str, range(self.completed)))) for key in self.keys]


class Aging:
    def __init__(self, cluster: Cluster, limit_mib: int, seed: int) -> None:
        self.cluster = cluster
        self.limit_mib = limit_mib
        self.rng = random.Random(seed)
        self.keys = map("key:{}".format, itertools.count())
        self.kept: list[Sample] = []
        self.removed: list[str] = []
        self.began = time.monotonic()

    def run(self) -> None:
        for member in self.cluster.members.values():
            member.flags += ["--max-memory", f"{self.limit_mib}MiB"]
        self.cluster.start_all()
        signals.await_healthy(self.cluster, SYSTEMS[self.cluster.system])

        self.fill()
        peaks = [self.churn(number) for number in range(ROUNDS)]

        # The leader follows a member that has just restarted, and could hand over to that one.
        leader = self.cluster.leader()
        first, last = (it for it in self.cluster.running() if it is not leader)
        for member in (first, leader, last):
            self.restart(member)

        self.check_data()
        self.check_memory(peaks)

    def fill(self) -> None:
        leader = self.cluster.leader()
        with connect(leader) as connection:
            while (used := signals.metric(leader, "squall_used_memory") / MIB) < self.limit_mib / 2:
                batch = self.new_batch(SHAPES)
                self.create(connection, batch)
                self.kept += batch
        self.report(f"{len(self.kept)} keys use {used:.0f} of {self.limit_mib} MiB")

    def churn(self, number: int) -> list[float]:
        """Runs one round. Returns each member's largest resident size in MiB."""
        members = self.cluster.running()
        sizes = []
        with connect(members[number % len(members)]) as connection:
            if number == LARGE_ROUNDS.start:
                self.expire_sessions(connection)

            for _ in range(0, self.limit_mib * MIB // 2, BATCH_BYTES):
                batch = self.new_batch(SHAPES[-1:] if number in LARGE_ROUNDS else SHAPES)
                self.create(connection, batch)
                self.swap_with_kept(batch)
                self.remove(connection, batch, REMOVALS)
                sizes.append(
                    [signals.metric(it, "process_resident_memory_bytes") for it in members]
                )

        peaks = [max(of_member) / MIB for of_member in zip(*sizes)]
        self.report(f"round {number + 1}: resident MiB {[round(it) for it in peaks]}")
        return peaks

    def expire_sessions(self, connection: Connection) -> None:
        """Leaves the members more collections to free than the next rounds have writes."""
        count = SESSIONS_PER_MIB * self.limit_mib
        sessions = [Sample(next(self.keys), "hash", ["user"]) for _ in range(count)]
        began = time.monotonic()
        self.create(connection, sessions)

        # Setting the expiry times takes about as long as creating the keys.
        expiry = int(time.time() + time.monotonic() - began) + 2
        self.remove(connection, sessions, [f"EXPIREAT KEY {expiry}"])

    def new_batch(self, shapes: list[tuple[int, int]]) -> list[Sample]:
        batch = []
        total = 0
        while total < BATCH_BYTES:
            kind = self.rng.choice(KINDS)
            count, size = self.rng.choice(shapes)
            if kind == "stream":
                count = min(count, STREAM_ENTRIES_MAX)
            elements = [self.rng.randbytes(size // 2).hex() for _ in range(count)]
            batch.append(Sample(next(self.keys), kind, elements))
            total += count * size
        return batch

    def swap_with_kept(self, batch: list[Sample]) -> None:
        """Keeps one new key in place of a similar old one, which fragments the members' heaps."""

        def shape(sample: Sample) -> tuple[str, int, int]:
            return sample.kind, len(sample.elements), len(sample.elements[0])

        if old := next((it for it in self.kept if shape(it) == shape(batch[0])), None):
            self.kept.remove(old)
            self.kept.append(batch[0])
            batch[0] = old

    def create(self, connection: Connection, samples: list[Sample]) -> None:
        send(connection, [command for it in samples for command in it.writes()])

    def remove(self, connection: Connection, samples: list[Sample], removals: list[str]) -> None:
        commands = [
            [it.key if word == "KEY" else word for word in line.split()]
            for it in samples
            for line in self.rng.choice(removals).split(" / ")
        ]
        send(connection, commands)
        self.removed += [it.key for it in samples]

        # Otherwise, a fast client could fill the store with keys that have yet to expire.
        queries = [["EXISTS", it.key] for it in samples[-PIPELINE_LENGTH:]]
        self.cluster.until("keys to expire", lambda: not any(send(connection, queries)))

    def restart(self, member: Member) -> None:
        """Follows "Rolling upgrades" in docs/operations.md, and waits for nothing else after it."""
        others = [it for it in self.cluster.running() if it is not member]
        writers = [Writer(it, next(self.keys)) for it in others]
        stop = threading.Event()
        with ThreadPoolExecutor(len(writers)) as pool:
            results = [pool.submit(writer.run, stop) for writer in writers]

            def await_pipelines(count: int) -> None:
                goal = min(it.completed for it in writers) + count
                self.cluster.until(
                    "more writes",
                    lambda: (
                        any(it.done() for it in results)
                        or all(it.completed >= goal for it in writers)
                    ),
                )

            try:
                await_pipelines(1)
                member.stop()
                await_pipelines(PIPELINES)
                self.cluster.start(member)
                signals.await_ready(self.cluster, [member])
                self.cluster.until("a lag near 0", lambda: self.lag() <= LAG_MAX, self.lag)
            finally:
                stop.set()

        for writer, result in zip(writers, results):
            result.result()
            self.kept += writer.acknowledged()
        pause = max(it.slowest_seconds for it in writers)
        self.report(f"restarted {member.name} without errors; slowest pipeline {pause:.2f} s")

    def lag(self) -> float:
        members = self.cluster.running()
        return sum(signals.metric(it, "squall_follower_lag_entries") for it in members)

    def check_data(self) -> None:
        for member in self.cluster.running():
            with connect(member) as connection:
                for sample in self.kept:
                    is_intact = read_keys(connection, [sample.key])[sample.key] == sample.contents()
                    require(is_intact, f"the {sample.kind} {sample.key} differs on {member.name}")
                revived = sum(send(connection, [["EXISTS", key] for key in self.removed]))
                require(not revived, f"{revived} removed keys exist on {member.name}")
            require(not signals.metric(member, "squall_diverged"), f"{member.name} has diverged")
        self.report(f"{len(self.kept)} keys are intact, and {len(self.removed)} are gone")

    def check_memory(self, peaks: list[list[float]]) -> None:
        for name, sizes in zip(self.cluster.members, zip(*peaks)):
            early = max(sizes[: ROUNDS // 2])
            peak = max(sizes)
            require(early > 0, f"{name} does not report its resident size")

            text = f"with a limit of {self.limit_mib} MiB, {name} grew to {peak:.0f} MiB"
            require(peak - early <= GROWTH_MAX * self.limit_mib, f"{text}, from {early:.0f} MiB")
            require(peak <= RESIDENT_MAX * self.limit_mib, text)

    def report(self, text: str) -> None:
        print(f"{self.cluster.system:8}{time.monotonic() - self.began:4.0f} s  {text}")


def passes(options: argparse.Namespace, system: str) -> bool:
    with (
        tempfile.TemporaryDirectory(prefix="squall-aging-") as directory,
        Cluster(options.squall, system, Path(directory) / system, ["n1", "n2", "n3"]) as cluster,
    ):
        try:
            Aging(cluster, options.limit_mib, options.seed).run()
        except (Failure, *RETRYABLE) as failure:
            print(f"{log_tails(Path(directory))}\n{system} FAILED: {failure}")
            return False
    return True


def main() -> None:
    systems = ["raft-kv", "store"]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("squall", type=program, metavar="SQUALL", help="the binary to test")
    parser.add_argument("--systems", nargs="+", choices=systems, default=systems)
    parser.add_argument("--limit-mib", type=int, default=64, help="the members' --max-memory")
    parser.add_argument("--seed", type=int, default=0)
    options = parser.parse_args()
    init_script()

    failed = [system for system in options.systems if not passes(options, system)]
    sys.exit(f"failed: {', '.join(failed)}" if failed else 0)


if __name__ == "__main__":
    main()
