"""Stored lines, and the summary that describes a run of them."""

from dataclasses import dataclass, field
from typing import Any, NamedTuple

from timestamps import TIME_MAX

# A record of the journal: {"host": …, "position": … or null, "lines": [[time, text], …]}.
Record = dict[str, Any]


class Line(NamedTuple):
    number: int  # Counts the lines of all hosts from 1, in the order of their arrival.
    host: str
    time: int  # In milliseconds since 1970.
    text: str


@dataclass
class Segment:
    """Describes the lines numbered `first` to `last`."""

    first: int
    last: int
    min_time: int = TIME_MAX
    max_time: int = 0
    # Each host with lines in this segment, and its latest position (None for syslog).
    hosts: dict[str, Any] = field(default_factory=dict)
    key: str = ""  # Its name in the archive, once it is sealed.

    def add(self, record: Record) -> list[Line]:
        """Extends the summary by a record, and returns the record's lines."""
        host, times = record["host"], [time for time, _ in record["lines"]]
        lines = [Line(n, host, *entry) for n, entry in enumerate(record["lines"], self.last + 1)]
        self.last += len(lines)
        self.min_time = min([self.min_time, *times])
        self.max_time = max([self.max_time, *times])
        self.hosts[host] = record["position"] or self.hosts.get(host)
        return lines
