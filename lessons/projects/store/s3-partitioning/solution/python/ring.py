"""Consistent hashing: assigns each key to one server."""

import hashlib
from bisect import bisect_left

POINTS_PER_SERVER = 128


def position(text: str) -> int:
    """Returns a position on the ring. Every process must compute the same one."""
    return int.from_bytes(hashlib.sha256(text.encode()).digest()[:4], "big")


class Ring:
    def __init__(self, servers: list[str]) -> None:
        self.points = sorted(
            (position(f"{server}#{number}"), server)
            for server in servers
            for number in range(POINTS_PER_SERVER)
        )

    def owner(self, key: str) -> str:
        index = bisect_left(self.points, (position(key), ""))
        # A key past the last point wraps around to the first.
        return self.points[index % len(self.points)][1]
