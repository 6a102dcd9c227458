"""The drawn design of an application, and the tags that its calls carry."""

from __future__ import annotations

import json
import sys
from pathlib import Path

ROLE, CACHE, DATABASE, BACK = sys.argv[1:5]
DESIGN = json.loads(Path("design.json").read_text())[ROLE]
CACHE_HOST = CACHE.split(":")[0]
DATABASE_URL = f"postgresql://postgres@{DATABASE}/postgres"
POOL = DESIGN["pool"]
PORT = 8000
WORKER_TAG = "zqz"


def parse(path: str) -> tuple[list[str], str]:
    """Returns the steps and the tag of `/ROUTE/NUMBER` or `/ROUTE/TAG`."""
    route, number = path.strip("/").split("/")
    # A tag has no digit, so squall cannot match it with a request's arguments.
    tag = number if number.isalpha() else "zq" + "".join(chr(97 + int(digit)) for digit in number)
    return DESIGN["routes"][route], tag


def pause(tag: str) -> float:
    """Returns a sleep that differs between requests, so that they overtake each other."""
    return (1 + sum(tag.encode()) * 7 % 9) / 1000
