"""The part of `upgrade.py` that upgrades a cluster with passwords, one member at a time.

Every member must accept writes after every step. The member port must stay open to OLD's commands
until the last member is upgraded, and require a password from then on, also after a restart.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from contextlib import closing, suppress
from functools import partial
from pathlib import Path

import s3
import signals
from harness import resp
from harness.checks import require
from harness.cluster import Cluster, Member
from harness.ports import HOST
from harness.processes import Outcome, execute
from protocols import RETRYABLE, TIMEOUT_SECONDS, UnexpectedResponse, exchange

# The line is an access key for `files`, and a password for the other systems.
ACCESS_KEY, SECRET = "admin", "a-secret-for-the-upgrade"
PASSWORD = f"{ACCESS_KEY}:{SECRET}"
# The feature level from which the member port takes passwords.
PASSWORD_LEVEL = 5


def call_redis(port: int, *words: str) -> str:
    with closing(resp.Connection(port, TIMEOUT_SECONDS)) as connection:
        return str(connection.pipeline([("AUTH", PASSWORD), words])[1])


def call_http(port: int, method: str, path: str, body: object = None) -> str:
    headers = {"Authorization": f"Bearer {PASSWORD}"}
    return _successful(port, method, path, json.dumps(body) if body else None, headers)


def call_s3(port: int, method: str, path: str, body: str | None = None) -> str:
    headers = s3.signed_headers(f"{HOST}:{port}", method, path, ACCESS_KEY, SECRET)
    return _successful(port, method, path, body, headers)


def _successful(port: int, method: str, path: str, body: str | None, headers: object) -> str:
    response, content = exchange(port, method, path, body, headers)
    if response.status not in (200, 202):
        raise UnexpectedResponse(f"{method} {path}: {response.status} {content.decode()}")
    return content.decode()


def write(system: str, port: int, text: str) -> str:
    """Stores `text`, and returns the key or path under which it can be read."""
    if system == "queue":
        task = call_http(port, "POST", "/task", {"type": "drill", "payload": text})
        return f"/task/{json.loads(task)['taskId']}"
    if system == "chat":
        call_http(port, "POST", f"/rooms/{text}/messages", {"sender": "drill", "content": text})
        return f"/rooms/{text}/messages"
    if system == "files":
        # The bucket may exist already. If it does not, the upload fails too.
        with suppress(UnexpectedResponse):
            call_s3(port, "PUT", "/drill")
        call_s3(port, "PUT", f"/drill/{text}", text)
        return f"/drill/{text}"
    call_redis(port, "SET", text, text)
    return text


def read(system: str, port: int, place: str) -> str:
    call = {"queue": call_http, "chat": call_http, "files": call_s3}.get(system, call_redis)
    return call(port, "GET", place)


class ProtectedUpgrade:
    def __init__(self, old: str, new: str, system: str, directory: Path) -> None:
        self.old, self.new, self.system, self.directory = old, new, system, directory
        self.cluster = Cluster(new, system, directory / "protected", ["n1", "n2", "n3"])
        self.passwords = directory / "passwords"
        self.written: dict[str, str] = {}

    def run(self, old_level: int) -> None:
        self.passwords.write_text(f"{PASSWORD}\n")
        members = list(self.cluster.members.values())
        for member in members:
            member.flags += ["--passwords", str(self.passwords)]

        with self.cluster:
            self.cluster.start_all(self.old)
            self.serves("start the old version")
            for member in members:
                if old_level < PASSWORD_LEVEL:
                    self.list_members(self.old, members[0]).succeeded()
                member.stop()
                self.cluster.start(member, self.new)
                self.serves(f"upgrade {member.name}")

            for member in members:
                marker = member.data / "PROTECTED"
                self.cluster.until(f"{member.name} to require a password", marker.exists)
            self.requires_password()

            for member in members:
                member.kill()
            self.cluster.start_all()
            self.serves("kill and restart all")
            self.requires_password()

    def list_members(self, binary: str, at: Member) -> Outcome:
        return execute(binary, "member", "list", "--at", at.address)

    def requires_password(self) -> None:
        file = self.directory / "protected.backup"
        for member in self.cluster.running():
            self.list_members(self.old, member).refused(member.address)
            self.cluster.operate("backup", file, "--replace", at=member).refused("a password")
        self.cluster.operate("backup", file, "--replace", "--passwords", self.passwords).succeeded()

    def serves(self, step: str) -> None:
        """Writes through each member, and reads all writes so far through each."""
        members = self.cluster.running()
        signals.await_ready(self.cluster, members)
        for member in members:
            text = f"write-{len(self.written)}-done"
            self.written[text] = self.ask(member, partial(write, self.system, text=text))
        for member in members:
            for text, place in self.written.items():
                found = self.ask(member, partial(read, self.system, place=place))
                require(text in found, f"{member.name} has lost {text}: {found}")
        print(f"{self.system:8} with passwords: {step}")

    def ask(self, member: Member, request: Callable[[int], str]) -> str:
        """Repeats a request to a member's client port until it succeeds."""
        results: list[str] = []
        errors: list[Exception] = []

        def succeeds() -> bool:
            try:
                results.append(request(member.client_port))
            except RETRYABLE as error:
                errors.append(error)
            return bool(results)

        self.cluster.until(f"a response from {member.name}", succeeds, lambda: errors[-1:])
        return results[0]
