"""Upgrades three-member clusters one member at a time, under continuous pipelined writes.

It fails if an acknowledged write is lost, if writes stop, if a feature of OLD stops working, or if
one above OLD's feature level is accepted before the last member is upgraded. NEW must also verify
and restore the backups and exports that OLD took, and rescue the directories that OLD wrote.
It may replace those backups, but no other cluster may. A second cluster has passwords.
"""

from __future__ import annotations

import argparse
import shutil
import sys
import tempfile
import time
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
import signals
import stored_types
from checks import require_writes
from descriptors import SYSTEMS
from features import FEATURES, Feature, stored_level
from harness.checks import Failure, require
from harness.cluster import Cluster, Member, groups
from harness.ports import HOST
from harness.processes import Outcome, execute, init_script, log_tails, program
from load import BATCH_KEYS
from pipelined import CLIENTS, PipelinedLoad
from protected_upgrade import ProtectedUpgrade
from protocols import RETRYABLE, ask

# Each step waits for this many pipelines' worth of acknowledged writes.
PIPELINES = 12
# The longest wait for two versions to compare their states, which they do every 4 s at best.
COMPARISON_SECONDS = 10


@dataclass(frozen=True)
class Release:
    binary: str
    level: int


@dataclass(frozen=True)
class Attempt:
    feature: Feature
    key: str
    was_accepted: bool


@dataclass(frozen=True)
class Expected:
    """The acknowledged writes and the uses of features up to some moment."""

    receipts: dict[str, object]
    attempts: tuple[Attempt, ...]
    contents: dict[str, Any]


class Upgrade:
    def __init__(self, old: Release, new: Release, name: str, directory: Path) -> None:
        self.old, self.new, self.name, self.directory = old, new, name, directory
        self.cluster = Cluster(new.binary, name, directory / "live", ["n1", "n2", "n3"])
        self.load = PipelinedLoad(self.cluster, CLIENTS[name])
        self.attempts: list[Attempt] = []
        self.contents: dict[str, Any] = {}
        self.backups: dict[Path, Expected] = {}
        self.step_began = time.monotonic()

    def run(self) -> None:
        with self.cluster, self.load:
            self.cluster.start_all(self.old.binary)
            self.write_types("old", self.cluster.running()[0])
            self.export()
            self.load.start()
            self.continues("start the old version", self.old)
            self.back_up("old")
            self.rescue()
            self.upgrade_members()
            self.kill_all()
            self.cluster.start_all()
            self.continues("kill and restart all", self.new)
            self.load.stop()
            self.check("read through each member", self.load, self.expected())
            for name in ("old.backup", "old-keys.resp"):
                if (file := self.directory / name) in self.backups:
                    self.replace_copy(self.cluster, file).succeeded()
        for file, expected in self.backups.items():
            self.restore(file, expected)

    def upgrade_members(self) -> None:
        """Runs an old leader with new followers, and then a new leader with an old follower."""
        first, second, leader = self.members_by_groups_led()
        self.replace(first, self.new, self.old)
        self.await_comparison(first)
        self.write_types("mixed", leader)
        self.replace(second, self.new, self.old)
        self.replace(leader, self.old, self.old)
        # The writers would outrun a longer read. All writes are read once they have stopped.
        newest = dict(list(self.load.receipts().items())[-BATCH_KEYS:])
        require_writes(self.load, newest, [leader])
        self.back_up("mixed")
        self.replace(leader, self.new, self.new)

    def members_by_groups_led(self) -> list[Member]:
        led: dict[str, int] = {}

        def has_leader() -> bool:
            nonlocal led
            led = {name: groups(row)[1] for name, row in self.cluster.listing().items()}
            return any(led.values())

        self.cluster.until("a leader", has_leader)
        return sorted(self.cluster.running(), key=lambda member: led[member.name])

    def replace(self, member: Member, release: Release, oldest: Release) -> None:
        """Restarts an old member with `release`, after which `oldest` is the oldest in use."""
        member.stop()
        # A stopped member still counts as old.
        self.continues(f"stop {member.name}", self.old)
        self.cluster.start(member, release.binary)
        signals.await_ready(self.cluster, [member])
        self.continues(f"{'upgrade' if release is self.new else 'restart'} {member.name}", oldest)

    def await_comparison(self, upgraded: Member) -> None:
        """Lets a difference between the versions' digests show, if they exchange any."""
        if self.old.level == self.new.level:
            count = partial(signals.metric, upgraded, "squall_state_comparisons")
            has_compared = self.cluster.within(COMPARISON_SECONDS, count)
            self.continues("states compared" if has_compared else "states not compared", self.old)

    def continues(self, step: str, oldest: Release) -> None:
        """Requires further writes, and exactly the features of the oldest release in use."""
        self.load.progress(PIPELINES * self.load.client_type.DEPTH)
        for member in self.cluster.running():
            self.await_level(member, oldest.level)
            for feature in FEATURES[self.name]:
                self.use(member, feature, feature.level <= oldest.level)
            is_diverged = signals.metric(member, "squall_diverged")
            require(not is_diverged, f"{member.name} reports that its state has diverged")
        self.report(step, self.load.acknowledged())

    def await_level(self, member: Member, level: int) -> None:
        """A member may take a moment to learn that all others are upgraded."""
        goal = f"feature level {level} on {member.name}"
        self.cluster.until(goal, lambda: stored_level(member.data) >= level)
        stored = stored_level(member.data)
        require(stored == level, f"expected {goal}, not {stored}")

    def use(self, member: Member, feature: Feature, is_available: bool) -> None:
        key = f"{feature.name}-{len(self.attempts)}"
        refusal = ask(self.cluster, member, partial(feature.attempt, key=key))
        if is_available:
            require(refusal is None, f"{member.name} refused {feature.name}: {refusal}")
        else:
            require(refusal, f"{member.name} accepted {feature.name} before the upgrade ended")
        self.attempts.append(Attempt(feature, key, is_available))

    def write_types(self, prefix: str, member: Member) -> None:
        """Stores collections, streams and the effects of scripts through an old member."""
        if self.name not in stored_types.SYSTEMS:
            return

        def write(port: int) -> None:
            self.contents.update(stored_types.write(port, prefix))

        ask(self.cluster, member, write)
        self.report("write every type", self.load.acknowledged())

    def expected(self) -> Expected:
        return Expected(self.load.receipts(), tuple(self.attempts), dict(self.contents))

    def kill_all(self) -> None:
        for member in self.cluster.running():
            member.kill()

    def back_up(self, label: str) -> None:
        file = self.directory / f"{label}.backup"
        self.backups[file] = self.expected()
        address = self.cluster.running()[0].address
        execute(self.old.binary, "backup", file, "--at", address).succeeded()
        self.report(f"take {file.name}", self.load.acknowledged())

    def export(self) -> None:
        """Exports the keys of every type. Under load, this would slow down all later steps."""
        if SYSTEMS[self.name].is_redis:
            file = self.directory / "old-keys.resp"
            self.backups[file] = self.expected()
            address = f"{HOST}:{self.cluster.running()[0].client_port}"
            execute(self.old.binary, "backup", file, "--at", address).succeeded()
            self.report(f"take {file.name}", self.load.acknowledged())

    def rescue(self) -> None:
        """Kills the old members, rescues copies of their directories, and restarts them."""
        members, file = self.cluster.running(), self.directory / "rescue.backup"
        self.kill_all()
        self.backups[file] = self.expected()
        # Any majority has every acknowledged log entry, but not always enough shards.
        survivors = members if SYSTEMS[self.name].has_shards else members[1:]
        copies = [shutil.copytree(it.data, self.directory / "copies" / it.name) for it in survivors]
        flags = [word for copy in copies for word in ("--data", copy)]
        execute(self.new.binary, "backup", file, *flags).succeeded()
        self.cluster.start_all(self.old.binary)
        self.continues(f"take {file.name}", self.old)

    def replace_copy(self, cluster: Cluster, file: Path) -> Outcome:
        """Backs up a cluster over a copy of `file`, with a backup of the same kind."""
        member, copy = cluster.running()[0], shutil.copy(file, self.directory / "nightly")
        address = f"{HOST}:{member.client_port}" if file.suffix == ".resp" else member.address
        return execute(self.new.binary, "backup", copy, "--replace", "--at", address)

    def verify(self, file: Path) -> None:
        """Requires that NEW accepts a backup, and rejects its first half."""
        execute(self.new.binary, "backup", file, "--verify").succeeded()
        half = file.with_suffix(".half")
        half.write_bytes(file.read_bytes()[: file.stat().st_size // 2])
        execute(self.new.binary, "backup", half, "--verify").refused("backup is")

    def restore(self, file: Path, expected: Expected) -> None:
        data, names = self.directory / f"from-{file.stem}", ["a", "b", "c"]
        flags = ["--data", data, "--members", ",".join(names)]
        self.verify(file)
        is_export = file.suffix == ".resp"
        if not is_export:
            execute(self.new.binary, "restore", file, *flags).succeeded()
        with Cluster(self.new.binary, self.name, data, names) as cluster:
            cluster.start_all()
            if is_export:
                signals.await_ready(cluster, cluster.running())
                address = f"{HOST}:{cluster.running()[0].client_port}"
                execute(self.new.binary, "restore", file, "--at", address).succeeded()
            with PipelinedLoad(cluster, CLIENTS[self.name], expected.receipts) as load:
                load.start()
                load.progress(load.client_type.DEPTH)
            # Checking last also detects new writes that reuse the IDs of restored ones.
            self.check(f"restore {file.name}", load, replace(expected, receipts=load.receipts()))
            if file.stem.startswith("old"):
                self.replace_copy(cluster, file).refused("was not replaced")

    def check(self, step: str, load: PipelinedLoad, expected: Expected) -> None:
        """Reads every write through each member, and each attempt's key through one of them."""
        members = load.cluster.running()
        require_writes(load, expected.receipts, members)
        for number, it in enumerate(expected.attempts):
            member = members[number % len(members)]
            read = partial(it.feature.mismatch, key=it.key, was_accepted=it.was_accepted)
            mismatch = ask(load.cluster, member, read)
            outcome = "accepted" if it.was_accepted else "refused"
            require(not mismatch, f"{it.key} was {outcome}, but on {member.name}, {mismatch}")

        if expected.contents:
            compare = partial(stored_types.mismatch, contents=expected.contents)
            for member in members:
                changed = ask(load.cluster, member, compare)
                require(not changed, f"these keys differ on {member.name}: {changed}")
        self.report(step, len(expected.receipts))

    def report(self, step: str, writes: int) -> None:
        began, self.step_began = self.step_began, time.monotonic()
        print(f"{self.name:8} {step:25} {writes:7} acknowledged {self.step_began - began:5.1f} s")


def identify(binary: str) -> Release:
    """Finds a binary's feature level, which a cluster of one stores in its data directory."""
    with (
        tempfile.TemporaryDirectory(prefix="upgrade-level-") as directory,
        Cluster(binary, "raft-kv", Path(directory), ["n1"]) as cluster,
    ):
        cluster.start_all()
        signals.await_ready(cluster, cluster.running())
        cluster.stop_all()
        return Release(binary, stored_level(cluster.members["n1"].data))


def passes(old: Release, new: Release, name: str) -> bool:
    directory = Path(tempfile.mkdtemp(prefix=f"upgrade-{name}-"))
    try:
        Upgrade(old, new, name, directory).run()
        ProtectedUpgrade(old.binary, new.binary, name, directory).run(old.level)
    except (Failure, *RETRYABLE) as failure:
        print(f"{name} FAILED: {failure}\n{log_tails(directory)}")
        return False
    finally:
        shutil.rmtree(directory)
    return True


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("old", type=program, metavar="OLD", help="the binary to upgrade from")
    parser.add_argument("new", type=program, metavar="NEW", help="the binary to upgrade to")
    parser.add_argument("--systems", nargs="+", choices=CLIENTS, default=list(CLIENTS))
    options = parser.parse_args()
    init_script()
    try:
        old, new = identify(options.old), identify(options.new)
    except Failure as failure:
        sys.exit(f"cannot find the feature levels: {failure}")
    if old.level > new.level:
        parser.error(f"OLD has feature level {old.level}, but NEW only {new.level}")
    print(f"upgrading from feature level {old.level} to {new.level}")
    failed = [name for name in options.systems if not passes(old, new, name)]
    sys.exit(f"failed: {', '.join(failed)}" if failed else 0)


if __name__ == "__main__":
    main()
