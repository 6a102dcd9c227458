"""Checks requests. Every failure is a BadRequest that names its cause."""

import json
import re
from collections.abc import Mapping
from typing import Any

from batch import Batch, Position
from query import LIMIT_MAX, Query
from timestamps import TIME_MAX, parse_time

NAME_LENGTH_MAX = 255  # Of a host name or a file ID.
TEXT_LENGTH_MAX = 1024  # Of the text to search for.
INTEGER_MAX = 2**53 - 1
LIMIT_DEFAULT = 100


class BadRequest(Exception):
    pass


def read_batch(data: bytes) -> tuple[str, Batch]:
    try:
        body = json.loads(data)
    except (ValueError, RecursionError):
        body = None
    if not isinstance(body, dict):
        raise BadRequest("the body must be a JSON object")
    lines = body.get("lines")
    if not isinstance(lines, list) or not lines or not all(isinstance(it, str) for it in lines):
        raise BadRequest("lines must be a non-empty list of strings")
    start = None if body.get("start") is None else position(body["start"], "start")
    return name(body.get("host"), "host"), Batch(start, position(body.get("end"), "end"), lines)


def read_query(parameters: Mapping[str, str]) -> Query:
    """An empty parameter counts as absent."""
    host, text = parameters.get("host"), parameters.get("text", "")
    if len(text) > TEXT_LENGTH_MAX:
        raise BadRequest(f"text must have at most {TEXT_LENGTH_MAX} characters")
    return Query(
        host=name(host, "host") if host else None,
        text=text,
        since=time(parameters.get("since", ""), "since", 0),
        until=time(parameters.get("until", ""), "until", TIME_MAX + 1),
        limit=integer(parameters.get("limit") or str(LIMIT_DEFAULT), "limit", 1, LIMIT_MAX),
        after=integer(parameters.get("after") or "0", "after", 0, INTEGER_MAX),
    )


def name(value: Any, field: str) -> str:
    if not isinstance(value, str) or not 1 <= len(value) <= NAME_LENGTH_MAX:
        raise BadRequest(f"{field} must be a string of 1 to {NAME_LENGTH_MAX} characters")
    return value


def position(value: Any, field: str) -> Position:
    if not isinstance(value, dict) or type(value.get("offset")) is not int:
        raise BadRequest(f"{field} must be an object with a file and an integer offset")
    offset = integer(str(value["offset"]), f"{field}.offset", 0, INTEGER_MAX)
    return Position(name(value.get("file"), f"{field}.file"), offset)


def integer(text: str, field: str, minimum: int, maximum: int) -> int:
    if not re.fullmatch("[0-9]{1,16}", text) or not minimum <= int(text) <= maximum:
        raise BadRequest(f"{field} must be an integer from {minimum} to {maximum}")
    return int(text)


def time(text: str, field: str, default: int) -> int:
    ms = parse_time(text) if text else default
    if ms is None:
        raise BadRequest(f"{field} must be an RFC 3339 time from 1970 on: 2026-01-01T12:00:00Z")
    return ms
