"""Interrupts `squall backup` and `squall restore` at each of their file operations.

strace first lists the operations of an undisturbed command. The command then runs twice for each:
once it is killed there, and once the operation fails with ENOSPC. The result must be the old state,
the new state, or a refusal to start, and repeating the command must lead to the new state.
"""

from __future__ import annotations

import argparse
import hashlib
import re
import shutil
import signal
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property, partial
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
import signals
from checks import require_writes
from descriptors import SYSTEMS
from harness.checks import Failure, require
from harness.cluster import Cluster
from harness.processes import Outcome, execute, init_script, program
from load import Load
from protocols import Client, request

# The calls that change a file or make it durable. strace ignores a name after `?` that the
# architecture lacks.
CALLS = (
    "?open,openat,?mkdir,mkdirat,?rename,?renameat,renameat2,?link,linkat,?unlink,unlinkat,?rmdir,"
    "write,writev,pwrite64,pwritev,copy_file_range,splice,sendfile,ftruncate,fallocate,fsync,"
    "fdatasync"
)
# strace counts the calls of each thread separately. Without threads, a restore syncs its files one
# after another.
CLONES = "clone,?clone3"
FAULTS = {"kill": "signal=KILL", "full disk": "error=ENOSPC"}
# `files` has 256 directories of shards. Without `--exhaustive`, only the first and the last count.
MIDDLE_SHARD_DIRECTORY = re.compile(r'(shards/|shards>, ")(?!00|ff)[0-9a-f]{2}"')
# These files hold a process ID, and reserved space.
VOLATILE_FILES = ("LOCK", "SPARE")
STAGE = ".squall-restore/"
MEMBERS = ("n1", "n2")
CONFIGURATION_ERROR = 78

# The digest of each file, or `None` for a directory or a link, by relative path.
Tree = dict[str, "str | None"]


class PollClient(Client):
    def write(self, key: str) -> int:
        request(self.port, "POST", f"/vote/{key}")
        return 1

    def missing(self, receipts: dict[str, int]) -> list[str]:
        votes = request(self.port, "GET", "/votes")
        return [key for key in receipts if not votes.get(key)]


CLIENTS: dict[str, type] = {name: system.client for name, system in SYSTEMS.items()}
CLIENTS["poll"] = PollClient


@dataclass(frozen=True)
class Operation:
    """The `number`th use of a system call, with strace's line for it."""

    call: str
    number: int
    line: str


class Subject:
    """A cluster of one system, with an older backup and later writes."""

    def __init__(self, binary: str, name: str, directory: Path) -> None:
        self.binary, self.name, self.directory = binary, name, directory
        self.cluster = Cluster(binary, name, directory / "live", ["live"])
        self.member = self.cluster.members["live"]
        self.older, self.latest = directory / "older.backup", directory / "latest.backup"
        self.receipts: dict[str, Any] = {}

    def fill(self) -> None:
        self.cluster.start_all()
        signals.await_ready(self.cluster, [self.member])
        client = CLIENTS[self.name](self.member.client_port)
        client.prepare()
        load = Load(self.cluster, CLIENTS[self.name])
        for backup, keys in ((self.older, "ab"), (self.latest, "cde")):
            for key in keys:
                load.write_once(f"key-{key}")
            client.pad()
            self.cluster.operate("backup", backup).succeeded()
        self.receipts = load.receipts()

    def require_served(self, data: Path, names: tuple[str, ...]) -> None:
        """Requires that the members in `data` have all writes, and deletes them."""
        with Cluster(self.binary, self.name, data, names) as cluster:
            cluster.start_all()
            signals.await_ready(cluster, cluster.running())
            require_writes(Load(cluster, CLIENTS[self.name]), self.receipts, cluster.running())
        shutil.rmtree(data)


class Scenario:
    """A command that changes only `work`."""

    def __init__(self, subject: Subject, title: str) -> None:
        self.subject, self.title = subject, title
        self.work = subject.directory / "work"
        self.command: list[object] = []
        # The results that a real cluster has shown to be complete.
        self.proven: list[object] = []
        # The states from which the command has been repeated. Many interruptions leave equal ones.
        self.repeated: list[Tree] = []

    def reset(self) -> None:
        """Creates the old state."""
        shutil.rmtree(self.work, ignore_errors=True)
        self.work.mkdir()

    def classify(self, before: Tree, tree: Tree) -> str:
        """Returns `old`, `new` or `refusal`, or fails."""
        raise NotImplementedError

    def repeat(self, state: str) -> None:
        execute(*self.command).succeeded()


class Backup(Scenario):
    def __init__(self, subject: Subject, title: str, *source: object, replaces: bool) -> None:
        super().__init__(subject, title)
        self.file, self.replaces = self.work / "nightly", replaces
        self.command = [subject.binary, "backup", self.file, *source, *["--replace"] * replaces]

    def reset(self) -> None:
        super().reset()
        if self.replaces:
            shutil.copy(self.subject.older, self.file)

    def classify(self, before: Tree, tree: Tree) -> str:
        if tree.get(self.file.name) == before.get(self.file.name):
            return "old"
        execute(self.subject.binary, "backup", self.file, "--verify").succeeded()

        # Backups of an idle cluster differ in their times, but rarely in their size.
        if (size := self.file.stat().st_size) not in self.proven:
            self.require_restorable()
            self.proven.append(size)
        return "new"

    def repeat(self, state: str) -> None:
        if state == "new" and not self.replaces:
            execute(*self.command).refused("already exists")
        else:
            super().repeat(state)

    def require_restorable(self) -> None:
        data = self.subject.directory / "check"
        command = [self.subject.binary, "restore", self.file, "--data", data, "--members", "n1"]
        execute(*command).succeeded()
        self.subject.require_served(data, ("n1",))


class Export(Backup):
    def require_restorable(self) -> None:
        subject, data = self.subject, self.subject.directory / "check"
        with Cluster(subject.binary, subject.name, data, ["n1"]) as cluster:
            cluster.start_all()
            signals.await_ready(cluster, cluster.running())
            address = f"127.0.0.1:{cluster.members['n1'].client_port}"
            execute(subject.binary, "restore", self.file, "--at", address).succeeded()
        subject.require_served(data, ("n1",))


class Restore(Scenario):
    """Restores into a data directory that does not exist."""

    def __init__(self, subject: Subject, title: str, names: tuple[str, ...]) -> None:
        super().__init__(subject, title)
        self.data, self.names = self.work / "data", names
        flags = ["--data", self.data, "--members", ",".join(names)]
        self.command = [subject.binary, "restore", subject.latest, *flags]
        self.refused: list[Tree] = []

    def classify(self, before: Tree, tree: Tree) -> str:
        if any(path.lower().endswith("restoring") for path in tree):
            # A member never reads the staged files.
            visible = {path: digest for path, digest in tree.items() if STAGE not in path}
            if visible not in self.refused:
                self.require_refusals()
                require(read_tree(self.work) == tree, "a refused start changed the directory")
                self.refused.append(visible)
            return "refusal"
        if tree == before:
            return "old"

        if tree not in self.proven:
            copy = shutil.copytree(self.data, self.subject.directory / "check")
            self.subject.require_served(copy, self.names)
            self.proven.append(tree)
        return "new"

    @cached_property
    def start_commands(self) -> list[list[str]]:
        """The commands that start each member on its own, and all of them under a supervisor."""
        binary, name = self.subject.binary, self.subject.name
        cluster = Cluster(binary, name, self.subject.directory, self.names)
        for member in cluster.members.values():
            member.data = self.data / member.name
        flags = ["--node-count", str(len(self.names)), "--port", "0", "--no-page"]
        supervised = [binary, "run", name, "--data", str(self.data), *flags]
        return [*map(cluster.command, cluster.members.values()), supervised]

    def require_refusals(self) -> None:
        for command in self.start_commands:
            outcome = execute(*command)
            outcome.refused("is incomplete")
            require(outcome.status == CONFIGURATION_ERROR, f"wrong exit status:\n{outcome}")


class RepeatedRestore(Restore):
    """Repeats a restore that was killed before its last rename, on a link to a disk of its own."""

    def __init__(self, subject: Subject, title: str) -> None:
        super().__init__(subject, title, MEMBERS[:1])
        self.interrupted = subject.directory / "interrupted"
        self.prepare_disk()
        renames = [operation for operation in list_operations(self) if "rename" in operation.call]
        self.prepare_disk()
        interrupt(self, renames[-1], "kill")
        self.work.rename(self.interrupted)

    def prepare_disk(self) -> None:
        super().reset()
        (self.work / "disk/lost+found").mkdir(parents=True)
        self.data.mkdir()
        (self.data / self.names[0]).symlink_to(self.work / "disk")

    def reset(self) -> None:
        super().reset()
        shutil.copytree(self.interrupted, self.work, symlinks=True, dirs_exist_ok=True)

    def repeat(self, state: str) -> None:
        super().repeat(state)
        require((self.data / self.names[0]).is_symlink(), "the link was replaced")
        require((self.work / "disk/lost+found").is_dir(), "lost+found was deleted")


def read_tree(root: Path) -> Tree:
    def digest(path: Path) -> str | None:
        if not path.is_file():
            return None
        return hashlib.sha1(b"" if path.name in VOLATILE_FILES else path.read_bytes()).hexdigest()

    return {str(path.relative_to(root)): digest(path) for path in root.rglob("*")}


def trace(scenario: Scenario, calls: str, *flags: str) -> tuple[Outcome, list[str]]:
    log = scenario.subject.directory / "strace.log"
    flags += ("-e", f"trace={calls},{CLONES}", "-e", f"inject={CLONES}:error=EAGAIN")
    outcome = execute("strace", "-qq", "-y", "-o", log, *flags, *scenario.command)
    return outcome, log.read_text(errors="replace").splitlines()


def list_operations(scenario: Scenario) -> list[Operation]:
    """Runs the command, and returns its operations on `work`, followed by its exit."""
    outcome, lines = trace(scenario, f"{CALLS},exit_group")
    outcome.succeeded()

    operations = []
    counts: Counter[str] = Counter()
    for line in lines:
        call = line.partition("(")[0]
        counts[call] += 1
        if call == "exit_group" or (str(scenario.work) in line and "O_RDONLY" not in line):
            operations.append(Operation(call, counts[call], line))
    return operations


def interrupt(scenario: Scenario, operation: Operation, fault: str) -> Outcome:
    injection = f"inject={operation.call}:{FAULTS[fault]}:when={operation.number}"
    outcome, lines = trace(scenario, operation.call, "-e", injection)
    if fault == "kill":
        require(outcome.status == -signal.SIGKILL, f"the command was not killed:\n{outcome}")
    else:
        has_failed = any("ENOSPC" in line and str(scenario.work) in line for line in lines)
        require(has_failed, f"no operation failed:\n{outcome}")
    return outcome


def check_interruption(scenario: Scenario, operation: Operation, fault: str) -> str:
    """Returns the state after the interruption."""
    scenario.reset()
    before = read_tree(scenario.work)
    outcome = interrupt(scenario, operation, fault)
    tree = read_tree(scenario.work)
    state = scenario.classify(before, tree)

    # The message must match the state of the files.
    require(outcome.status != 0 or state == "new", f"it succeeded, but left {state}:\n{outcome}")
    if fault == "full disk" and outcome.status != 0:
        outcome.refused("o space left")
        claims_refusal = "refuse to start" in outcome.output
        require(claims_refusal == (state == "refusal"), f"the state is {state}, but:\n{outcome}")
        require("nothing was changed" not in outcome.output, f"a false claim:\n{outcome}")

    if tree not in scenario.repeated:
        scenario.repeated.append(tree)
        scenario.repeat(state)
        after = read_tree(scenario.work)
        require(scenario.classify(before, after) == "new", "the repeated command did not complete")
        litter = [path for path in after if Path(path).name.startswith(".")]
        require(not litter, f"the repeated command left {litter}")
    return state


def check_scenario(scenario: Scenario, is_exhaustive: bool) -> int:
    """Returns the number of interruptions."""
    scenario.reset()
    operations = list_operations(scenario)
    if not is_exhaustive:
        operations = [each for each in operations if not MIDDLE_SHARD_DIRECTORY.search(each.line)]

    states: Counter[str] = Counter()
    for operation in operations:
        for fault in ["kill"] if operation.call == "exit_group" else FAULTS:
            try:
                states[check_interruption(scenario, operation, fault)] += 1
            except Failure as failure:
                text = f"{scenario.title}, {fault} at {operation.line}\n{failure}"
                raise Failure(text) from failure

    require(len(states) > 1, f"{scenario.title}: every interruption left the same state")
    counts = "".join(f"{states[state]:5} {state}" for state in ("old", "refusal", "new"))
    print(f"{scenario.subject.name:8} {scenario.title:18} {len(operations):4} operations{counts}")
    return sum(states.values())


def scenarios(subject: Subject) -> Iterator[Scenario]:
    member, backup = subject.member, partial(Backup, subject)
    yield backup("first backup", "--at", member.address, replaces=False)
    yield backup("replacing backup", "--at", member.address, replaces=True)
    if subject.name in SYSTEMS and SYSTEMS[subject.name].is_redis:
        yield Export(subject, "export", "--at", f"127.0.0.1:{member.client_port}", replaces=True)

    member.stop()
    yield backup("rescue", "--data", member.data, replaces=True)
    yield Restore(subject, "restore", MEMBERS)
    yield RepeatedRestore(subject, "repeated restore")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("squall", type=program, metavar="SQUALL")
    parser.add_argument("--systems", nargs="+", choices=CLIENTS, default=list(CLIENTS))
    parser.add_argument("--exhaustive", action="store_true", help="include every shard directory")
    options = parser.parse_args()
    init_script()

    count = 0
    for name in options.systems:
        with tempfile.TemporaryDirectory(prefix=f"interruptions-{name}-") as directory:
            subject = Subject(options.squall, name, Path(directory).resolve())
            try:
                with subject.cluster:
                    subject.fill()
                    for scenario in scenarios(subject):
                        count += check_scenario(scenario, options.exhaustive)
            except Failure as failure:
                sys.exit(f"{name} FAILED: {failure}")
    print(f"{count} interruptions passed")


if __name__ == "__main__":
    main()
