"""Real member processes on loopback ports, and the operator's commands that act on them."""

from __future__ import annotations

import json
import os
import re
import shlex
import subprocess
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from .checks import DEADLINE_SECONDS, Failure, poll, require
from .ports import HOST, free_port
from .processes import Outcome, execute

if TYPE_CHECKING:
    from typing_extensions import Self

# A listing that waits for a frozen leader is abandoned after this time, and then repeated.
LISTING_SECONDS = 3

Row = dict[str, Any]


class UnexpectedExit(Failure):
    def __init__(self, member: Member) -> None:
        super().__init__(f"{member.name} exited with status {member.process.returncode}")
        self.member = member


def groups(row: Row) -> tuple[int, int]:
    """Returns the numbers of groups that a listed member votes in and leads."""
    if counts := re.fullmatch(r"votes in (\d+) groups, leads (\d+)", row["role"]):
        return int(counts[1]), int(counts[2])
    return {"leader": (1, 1), "voter": (1, 0)}.get(row["role"], (0, 0))


def member_list(members: Iterable[Member]) -> str:
    """Returns the value of `--members`."""
    return ",".join(f"{member.name}={member.address}" for member in members)


class Member:
    def __init__(self, name: str, directory: Path) -> None:
        self.name, self.data, self.log = name, directory / name, directory / f"{name}.log"
        self.address, self.client_port = f"{HOST}:{free_port()}", free_port()
        self.metrics_port = free_port()
        # The flags of the first start are reused for every restart, as a service manager does.
        self.flags: list[str] = []
        # `None` until the first start.
        self.process: Any = None
        self.should_run = False
        # Set while clients should use the member although it is about to exit.
        self.may_exit = False
        self._log_offset = 0

    def launch(self, command: list[str], env: dict[str, str] | None = None) -> None:
        # The record of the member's start is deleted with its cluster.
        env = {**(env or os.environ), "XDG_STATE_HOME": str(self.log.parent.absolute() / ".state")}
        with self.log.open("a") as log:
            print("$", shlex.join(command), file=log, flush=True)
            self._log_offset = log.tell()
            # With this flag, a member exits when its standard input closes.
            stdin = subprocess.PIPE if "--with-parent" in command else subprocess.DEVNULL
            self.process = subprocess.Popen(command, stdin=stdin, stdout=log, stderr=log, env=env)
        self.should_run = True

    def outcome(self) -> Outcome:
        """Waits for the exit, and returns the status and output of the latest process."""
        status = self.wait()
        output = self.log.read_bytes()[self._log_offset :].decode(errors="replace")
        return Outcome(self.process.args, status, output)

    def wait(self) -> int:
        """Returns the exit status."""
        try:
            return self.process.wait(DEADLINE_SECONDS)
        except subprocess.TimeoutExpired:
            raise Failure(f"{self.name} did not exit") from None

    def stop(self) -> None:
        self.should_run = False
        self.process.terminate()
        status = self.wait()
        require(status == 0, f"{self.name} exited with status {status} after SIGTERM")

    def kill(self) -> None:
        self.should_run = False
        if self.process:
            self.process.kill()
            self.process.wait()


class Cluster:
    """A context manager that kills the remaining processes on exit."""

    def __init__(self, binary: str, system: str, directory: Path, founders: Iterable[str]) -> None:
        self.binary, self.system, self.directory = binary, system, directory
        directory.mkdir(exist_ok=True)
        self.members = {name: self.new_member(name) for name in founders}
        for member in self.members.values():
            member.flags = ["--members", member_list(self.members.values())]

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        for member in self.members.values():
            member.kill()

    def new_member(self, name: str) -> Member:
        return Member(name, self.directory)

    def running(self) -> list[Member]:
        """Returns the running members, oldest first. Any thread may call this."""
        return [member for member in list(self.members.values()) if member.should_run]

    def command(
        self, member: Member, binary: str | None = None, flags: Sequence[str] = ()
    ) -> list[str]:
        return [
            *(binary or self.binary, "run", self.system, "--me", member.name),
            *(flags or member.flags),
            *("--listen", f"{HOST}:{member.client_port}"),
            *("--metrics", f"{HOST}:{member.metrics_port}"),
            *("--data", str(member.data.parent)),
        ]

    def start(self, member: Member, binary: str | None = None, flags: Sequence[str] = ()) -> None:
        """`flags` replace the member's own for this start only."""
        member.launch(self.command(member, binary, flags))

    def start_all(self, binary: str | None = None) -> None:
        for member in self.members.values():
            self.start(member, binary)

    def stop_all(self) -> None:
        for member in self.running():
            member.stop()

    def within(self, seconds: float, condition: Callable[[], object]) -> bool:
        """Returns whether `condition` holds in time. Fails if a member exits unexpectedly."""
        return bool(poll(condition, seconds, self._require_running))

    def until(
        self, goal: str, condition: Callable[[], object], detail: Callable[[], object] = str
    ) -> None:
        """Polls `condition`. Fails at the deadline, or as soon as a member exits unexpectedly."""
        if not self.within(DEADLINE_SECONDS, condition):
            raise Failure(f"timed out waiting for {goal}\n{detail()}")

    def operate(
        self, *words: object, at: Member | None = None, seconds: float = DEADLINE_SECONDS
    ) -> Outcome:
        address = (at or self.running()[0]).address
        return execute(self.binary, *words, "--at", address, seconds=seconds)

    def listing(self, at: Member | None = None) -> dict[str, Row]:
        """Returns the rows of `member list` by name. It is empty if the command fails."""
        outcome = self.operate("member", "list", "--json", at=at, seconds=LISTING_SECONDS)
        rows = map(json.loads, outcome.output.splitlines() if outcome.status == 0 else [])
        return {row["name"]: row for row in rows}

    def settle(self, at: Member | None = None) -> dict[str, Row]:
        """Waits until exactly the running members are listed, up and voting. Returns the rows."""
        rows: dict[str, Row] = {}

        def is_settled() -> bool:
            nonlocal rows
            rows = self.listing(at)
            return (
                set(rows) == {member.name for member in self.running()}
                and all(row["state"] == "up" and groups(row)[0] for row in rows.values())
                and any(groups(row)[1] for row in rows.values())
            )

        self.until("all members to vote", is_settled, lambda: self.operate("member", "list", at=at))
        return rows

    def leader(self) -> Member:
        """Returns the member that leads the most groups."""
        return self.members[max(self.settle().values(), key=lambda row: groups(row)[1])["name"]]

    def add(self, name: str) -> None:
        member, seed = self.new_member(name), self.running()[0]
        self.operate("member", "add", f"{name}={member.address}").succeeded()
        member.flags = ["--join", seed.address]
        self.members[name] = member
        self.start(member)

    def remove(self, member: Member) -> None:
        member.should_run = False
        self.operate("member", "remove", member.name).succeeded()

    def _require_running(self) -> None:
        for member in self.running():
            if not member.may_exit and member.process.poll() is not None:
                raise UnexpectedExit(member)
