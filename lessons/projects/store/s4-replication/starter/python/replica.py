"""This server's copy of all keys. Entries can arrive in any order: the newest version wins."""

import hashlib
import json
from typing import Any, TypedDict

from disk import DurableMap


class Entry(TypedDict):
    key: str
    value: Any
    deleted: bool  # A deleted key keeps its entry, so that an older value cannot return.
    version: list[int]  # [term, sequence number]


def is_newer(a: Entry, b: Entry) -> bool:
    return a["version"] > b["version"]


class Replica:
    def __init__(self) -> None:
        self.disk = DurableMap("replica")

    def get(self, key: str) -> Entry:
        """Returns a key's entry. An unknown key counts as deleted, with the lowest version."""
        absent = Entry(key=key, value=None, deleted=True, version=[0, 0])
        return self.disk.items.get(key, absent)

    def entries(self) -> list[Entry]:
        return list(self.disk.items.values())

    def merge(self, entries: list[Entry]) -> None:
        """Durably stores each entry that is newer than the local one."""
        newer = [entry for entry in entries if is_newer(entry, self.get(entry["key"]))]
        self.disk.set_all([(entry["key"], entry) for entry in newer])

    def digest(self) -> str:
        """Returns a checksum that is the same for replicas with the same entries."""
        versions = sorted(entry["version"] for entry in self.entries())
        return hashlib.sha256(json.dumps(versions).encode()).hexdigest()
