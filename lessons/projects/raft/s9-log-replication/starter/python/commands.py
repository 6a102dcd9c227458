"""The commands of the database, their results and the ways in which they can fail."""

from dataclasses import dataclass
from typing import Any, Protocol

# How long a client's request waits for its entry to be committed, in seconds.
COMMIT_TIMEOUT = 1.0

# A command has a `type`, a `key` and the fields listed here. Values are any JSON except null.
Command = dict[str, Any]
FIELDS = {"GET": [], "SET": ["value"], "DELETE": [], "CAS": ["from", "to"]}


@dataclass
class Result:
    value: Any  # The key's value after the command, or None if it has none.
    ok: bool = True  # False only for a compare-and-set that found a different value.


class NotLeader(Exception):
    """The command was not appended to the log, so it can safely be sent to another node."""


class LostLeadership(Exception):
    """Another entry was committed in place of the command, which will never take effect."""


class OutcomeUnknown(Exception):
    """The command is in a log, and may or may not be committed later."""


class Store(Protocol):
    async def execute(self, command: Command) -> Result: ...

    def contents(self) -> dict[str, Any]:
        """Returns this node's own copy of the data, for debugging."""


def is_command(body: Any) -> bool:
    return (
        isinstance(body, dict)
        and isinstance(body.get("type"), str)
        and body["type"] in FIELDS
        and isinstance(body.get("key"), str)
        and body["key"] != ""
        and all(body.get(field) is not None for field in FIELDS[body["type"]])
    )
