"""Reads and validates request bodies."""

import json
from typing import Any, Optional

from aiohttp import web

Body = dict[str, Any]

INTEGER_MAX = 2**53 - 1  # The largest integer that JavaScript clients represent exactly.


async def read_body(request: web.Request) -> Body:
    try:
        body = json.loads(await request.read() or "{}")
        json.dumps(body, allow_nan=False)  # Python accepts NaN, but other JSON parsers do not.
    except (ValueError, RecursionError):
        body = None
    if not isinstance(body, dict):
        raise web.HTTPBadRequest(reason="Invalid JSON")
    return body


def integer(body: Body, name: str, default: int, minimum: int = 0) -> int:
    value = body.get(name, default)
    if type(value) is not int or not minimum <= value <= INTEGER_MAX:
        raise web.HTTPBadRequest(reason=f"{name} must be an integer of at least {minimum}")
    return value


def string(body: Body, name: str, default: str) -> str:
    value = body.get(name, default)
    if not isinstance(value, str):
        raise web.HTTPBadRequest(reason=f"{name} must be a string")
    return value


def strings(body: Body, name: str) -> Optional[list[str]]:
    value = body.get(name)
    if value is None or (isinstance(value, list) and all(isinstance(x, str) for x in value)):
        return value
    raise web.HTTPBadRequest(reason=f"{name} must be a list of strings")
