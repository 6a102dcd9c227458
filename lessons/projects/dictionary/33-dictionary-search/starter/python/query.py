"""A search request and its results."""

import re
from collections.abc import Mapping
from dataclasses import dataclass

MODES = ("exact", "prefix", "fuzzy")
TEXT_LENGTH_MAX = 100  # WordNet's longest entry has 71 characters.
LIMIT_MAX = 20
LIMIT_DEFAULT = 10


@dataclass(frozen=True)
class Query:
    text: str  # Trimmed, and in lower case.
    mode: str  # One of MODES.
    limit: int


@dataclass(frozen=True)
class Match:
    word: str
    distance: int  # The edit distance from the query in fuzzy mode; otherwise 0.
    definitions: list[str]


class BadQuery(Exception):
    """The request is invalid. The client receives status 400."""


def parse_query(parameters: Mapping[str, str]) -> Query:
    text = parameters.get("q", "").strip().lower()
    mode = parameters.get("mode", "prefix")
    limit = parameters.get("limit", str(LIMIT_DEFAULT))
    if not 1 <= len(text) <= TEXT_LENGTH_MAX:
        raise BadQuery(f"q must have 1 to {TEXT_LENGTH_MAX} characters")
    if mode not in MODES:
        raise BadQuery(f"mode must be one of {', '.join(MODES)}")
    if not re.fullmatch("[0-9]{1,9}", limit) or not 1 <= int(limit) <= LIMIT_MAX:
        raise BadQuery(f"limit must be an integer from 1 to {LIMIT_MAX}")
    return Query(text, mode, int(limit))
