"""Consistent hashing: assigns each key to one server."""


def position(text: str) -> int:
    """Returns a position on the ring. Every process must compute the same one."""
    # Exercise (step 1): hash the text.
    return len(text)


class Ring:
    def __init__(self, servers: list[str]) -> None:
        # Exercise (step 2): give each server many points, and sort them by position.
        self.points = [(0, server) for server in servers]

    def owner(self, key: str) -> str:
        # Exercise (step 3): find the first point at or after the key's position.
        return self.points[0][1]
