"""Real member processes on loopback ports, and the operator's commands that act on them."""

import argparse
import json
import random
import re
import shlex
import shutil
import socket
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path

HOST = "127.0.0.1"
# Below the ephemeral range, so that no outgoing connection takes a port during a restart.
PORTS = range(22_000, 32_768)
# Generous, because it matters only for a failing run.
DEADLINE_SECONDS = 90
POLL_SECONDS = 0.05
# A listing that waits for a frozen leader is abandoned after this time, and then repeated.
LISTING_SECONDS = 3
LOG_TAIL_LINES = 15

_untried_ports = random.sample(PORTS, len(PORTS))
_reservations = []


class Failure(Exception):
    """The product did not behave as required."""


class UnexpectedExit(Failure):
    def __init__(self, member):
        super().__init__(f"{member.name} exited with status {member.process.returncode}")
        self.member = member


def require(condition, text):
    if not condition:
        raise Failure(text)


def program(path):
    """Converts a command-line argument to the absolute path of an executable."""
    if not (found := shutil.which(path)):
        raise argparse.ArgumentTypeError(f"cannot execute {path}")
    return str(Path(found).absolute())


def free_port():
    while _untried_ports:
        port, probe = _untried_ports.pop(), socket.socket()
        try:
            probe.bind((HOST, port))
        except OSError:
            probe.close()
            continue
        if sys.platform == "linux":
            # A member can still listen on the port, but a concurrent test cannot choose it.
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            _reservations.append(probe)
        else:
            probe.close()
        return port
    raise Failure("no free port")


@dataclass
class Outcome:
    """A finished command. Its status is `None` if it was killed at the deadline."""

    command: list
    status: "int | None"
    output: str

    def __str__(self):
        end = "timed out" if self.status is None else f"exit status {self.status}"
        return f"$ {shlex.join(self.command)}\n{self.output.rstrip()}\n({end})"

    def succeeded(self):
        require(self.status == 0, f"a command failed:\n{self}")

    def refused(self, reason):
        is_refusal = self.status is not None and self.status > 0 and reason in self.output
        require(is_refusal, f"expected a refusal with {reason!r}:\n{self}")


class Command:
    """A context manager that runs a command in the background, and kills it on exit."""

    def __init__(self, *command):
        self.command = [str(word) for word in command]
        self.process = subprocess.Popen(
            self.command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT
        )

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        self.process.stdout.close()

    def has_finished(self):
        return self.process.poll() is not None

    def outcome(self, seconds=DEADLINE_SECONDS):
        try:
            output, status = self.process.communicate(timeout=seconds)[0], self.process.returncode
        except subprocess.TimeoutExpired as expired:
            output, status = expired.output or b"", None
        return Outcome(self.command, status, output.decode(errors="replace"))


def execute(*command, seconds=DEADLINE_SECONDS):
    with Command(*command) as running:
        return running.outcome(seconds)


def groups(row):
    """Returns the numbers of groups that a listed member votes in and leads."""
    if counts := re.fullmatch(r"votes in (\d+) groups, leads (\d+)", row["role"]):
        return int(counts[1]), int(counts[2])
    return {"leader": (1, 1), "voter": (1, 0)}.get(row["role"], (0, 0))


def member_list(members):
    """Returns the value of `--members`."""
    return ",".join(f"{member.name}={member.address}" for member in members)


class Member:
    def __init__(self, name, directory):
        self.name, self.data, self.log = name, directory / name, directory / f"{name}.log"
        self.address, self.client_port = f"{HOST}:{free_port()}", free_port()
        self.metrics_port = free_port()
        # The flags of the first start are reused for every restart, as a service manager does.
        self.flags = []
        self.process = None
        self.should_run = False
        # Set while clients should use the member although it is about to exit.
        self.may_exit = False
        self._log_offset = 0

    def launch(self, command):
        with self.log.open("a") as log:
            print("$", shlex.join(command), file=log, flush=True)
            self._log_offset = log.tell()
            streams = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log}
            self.process = subprocess.Popen(command, **streams)
        self.should_run = True

    def outcome(self):
        """Waits for the exit, and returns the status and output of the latest process."""
        status = self.wait()
        output = self.log.read_bytes()[self._log_offset :].decode(errors="replace")
        return Outcome(self.process.args, status, output)

    def wait(self):
        """Returns the exit status."""
        try:
            return self.process.wait(DEADLINE_SECONDS)
        except subprocess.TimeoutExpired:
            raise Failure(f"{self.name} did not exit") from None

    def stop(self):
        self.should_run = False
        self.process.terminate()
        status = self.wait()
        require(status == 0, f"{self.name} exited with status {status} after SIGTERM")

    def kill(self):
        self.should_run = False
        if self.process:
            self.process.kill()
            self.process.wait()


class Cluster:
    """A context manager that kills the remaining processes on exit."""

    def __init__(self, binary, system, directory: Path, founders):
        self.binary, self.system, self.directory = binary, system, directory
        directory.mkdir(exist_ok=True)
        self.members = {name: self.new_member(name) for name in founders}
        for member in self.members.values():
            member.flags = ["--members", member_list(self.members.values())]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for member in self.members.values():
            member.kill()

    def new_member(self, name):
        return Member(name, self.directory)

    def running(self):
        """Returns the running members, oldest first. Any thread may call this."""
        return [member for member in list(self.members.values()) if member.should_run]

    def command(self, member, binary=None, flags=None):
        return [
            *(binary or self.binary, "run", self.system, "--me", member.name),
            *(flags or member.flags),
            *("--listen", f"{HOST}:{member.client_port}"),
            *("--metrics", f"{HOST}:{member.metrics_port}"),
            *("--data", str(member.data.parent)),
        ]

    def start(self, member, binary=None, flags=None):
        """`flags` replace the member's own for this start only."""
        member.launch(self.command(member, binary, flags))

    def start_all(self, binary=None):
        for member in self.members.values():
            self.start(member, binary)

    def stop_all(self):
        for member in self.running():
            member.stop()

    def within(self, seconds, condition):
        """Returns whether `condition` holds in time. Fails if a member exits unexpectedly."""
        deadline = time.monotonic() + seconds
        while not condition():
            for member in self.running():
                if not member.may_exit and member.process.poll() is not None:
                    raise UnexpectedExit(member)
            if time.monotonic() >= deadline:
                return False
            time.sleep(POLL_SECONDS)
        return True

    def until(self, goal, condition, detail=str):
        """Polls `condition`. Fails at the deadline, or as soon as a member exits unexpectedly."""
        if not self.within(DEADLINE_SECONDS, condition):
            raise Failure(f"timed out waiting for {goal}\n{detail()}")

    def operate(self, *words, at=None, seconds=DEADLINE_SECONDS):
        address = (at or self.running()[0]).address
        return execute(self.binary, *words, "--at", address, seconds=seconds)

    def listing(self, at=None):
        """Returns the rows of `member list` by name. It is empty if the command fails."""
        outcome = self.operate("member", "list", "--json", at=at, seconds=LISTING_SECONDS)
        rows = map(json.loads, outcome.output.splitlines() if outcome.status == 0 else [])
        return {row["name"]: row for row in rows}

    def settle(self, at=None):
        """Waits until exactly the running members are listed, up and voting. Returns the rows."""
        rows = {}

        def is_settled():
            nonlocal rows
            rows = self.listing(at)
            return (
                set(rows) == {member.name for member in self.running()}
                and all(row["state"] == "up" and groups(row)[0] for row in rows.values())
                and any(groups(row)[1] for row in rows.values())
            )

        self.until("all members to vote", is_settled, lambda: self.operate("member", "list", at=at))
        return rows

    def leader(self):
        """Returns the member that leads the most groups."""
        return self.members[max(self.settle().values(), key=lambda row: groups(row)[1])["name"]]

    def add(self, name):
        member, seed = self.new_member(name), self.running()[0]
        self.operate("member", "add", f"{name}={member.address}").succeeded()
        member.flags = ["--join", seed.address]
        self.members[name] = member
        self.start(member)

    def remove(self, member):
        member.should_run = False
        self.operate("member", "remove", member.name).succeeded()


def log_tails(directory):
    tails = []
    for log in sorted(directory.glob("*/*.log")):
        lines = log.read_text(errors="replace").splitlines()[-LOG_TAIL_LINES:]
        tails += [f"--- {log.relative_to(directory)}", *lines]
    return "\n".join(tails)
