"""Real member processes on loopback ports, and the operator's commands that act on them."""

import json
import random
import re
import shlex
import socket
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

HOST = "127.0.0.1"
# Below the ephemeral range, so that no outgoing connection takes a port during a restart.
PORTS = range(22_000, 32_768)
# Generous, because it matters only for a failing run.
DEADLINE_SECONDS = 90
POLL_SECONDS = 0.05
LOG_TAIL_LINES = 15

_untried_ports = random.sample(PORTS, len(PORTS))


class Failure(Exception):
    """The product did not behave as required."""


def require(condition, text):
    if not condition:
        raise Failure(text)


def free_port():
    while _untried_ports:
        port = _untried_ports.pop()
        with socket.socket() as probe:
            try:
                probe.bind((HOST, port))
            except OSError:
                continue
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


def execute(*command):
    command = [str(word) for word in command]
    streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    try:
        done = subprocess.run(command, timeout=DEADLINE_SECONDS, check=False, **streams)
    except subprocess.TimeoutExpired as expired:
        return Outcome(command, None, (expired.output or b"").decode(errors="replace"))
    return Outcome(command, done.returncode, done.stdout.decode(errors="replace"))


def groups(row):
    """Returns the numbers of groups that a listed member votes in and leads."""
    if counts := re.fullmatch(r"votes in (\d+) groups, leads (\d+)", row["role"]):
        return int(counts[1]), int(counts[2])
    return {"leader": (1, 1), "voter": (1, 0)}.get(row["role"], (0, 0))


class Member:
    def __init__(self, name, directory):
        self.name, self.data, self.log = name, directory / name, directory / f"{name}.log"
        self.address, self.client_port = f"{HOST}:{free_port()}", free_port()
        # The flags of the first start are reused for every restart, as a service manager does.
        self.flags = []
        self.process = None
        self.should_run = False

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
        self.members = {name: Member(name, directory) for name in founders}
        listed = ",".join(f"{it.name}={it.address}" for it in self.members.values())
        for member in self.members.values():
            member.flags = ["--members", listed]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for member in self.members.values():
            member.kill()

    def running(self):
        """Returns the running members, oldest first. Any thread may call this."""
        return [member for member in list(self.members.values()) if member.should_run]

    def command(self, member, binary=None):
        command = [binary or self.binary, "run", self.system, "--me", member.name, *member.flags]
        return [*command, "--listen", f"{HOST}:{member.client_port}", "--data", str(self.directory)]

    def start(self, member, binary=None):
        command = self.command(member, binary)
        with member.log.open("a") as log:
            print("$", shlex.join(command), file=log, flush=True)
            streams = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log}
            member.process = subprocess.Popen(command, **streams)
        member.should_run = True

    def start_all(self, binary=None):
        for member in self.members.values():
            self.start(member, binary)

    def stop_all(self):
        for member in self.running():
            member.stop()

    def until(self, goal, condition, detail=str):
        """Polls `condition`. Fails at the deadline, or as soon as a member exits unexpectedly."""
        deadline = time.monotonic() + DEADLINE_SECONDS
        while not condition():
            for member in self.running():
                status = member.process.poll()
                require(status is None, f"{member.name} exited with status {status}")
            require(time.monotonic() < deadline, f"timed out waiting for {goal}\n{detail()}")
            time.sleep(POLL_SECONDS)

    def operate(self, *words, at=None):
        return execute(self.binary, *words, "--at", (at or self.running()[0]).address)

    def listing(self):
        """Returns the rows of `member list` by name. It is empty if the command fails."""
        outcome = self.operate("member", "list", "--json")
        rows = map(json.loads, outcome.output.splitlines() if outcome.status == 0 else [])
        return {row["name"]: row for row in rows}

    def settle(self):
        """Waits until exactly the running members are listed, up and voting. Returns the rows."""
        rows = {}

        def is_settled():
            nonlocal rows
            rows = self.listing()
            return (
                set(rows) == {member.name for member in self.running()}
                and all(row["state"] == "up" and groups(row)[0] for row in rows.values())
                and any(groups(row)[1] for row in rows.values())
            )

        self.until("all members to vote", is_settled, lambda: self.operate("member", "list"))
        return rows

    def leader(self):
        """Returns the member that leads the most groups."""
        return self.members[max(self.settle().values(), key=lambda row: groups(row)[1])["name"]]

    def add(self, name):
        member, seed = Member(name, self.directory), self.running()[0]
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
