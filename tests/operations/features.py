"""Requests that need a feature level, for the drill that upgrades a cluster.

A new level that refuses requests needs an example of each kind in `FEATURES`.
"""

from __future__ import annotations

import hashlib
import hmac
import struct
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

import s3
from harness import resp
from harness.checks import require
from harness.ports import HOST
from protocols import RedisClient, UnexpectedResponse, exchange

# A copy in a cell file (contributing/formats.md), with its value's length, generation and a `u32`.
CELL_COPY = struct.Struct("<8xI4xQ8xI")
SECTOR_BYTES = 4096
# The Redis errors that do not depend on the request.
TRANSIENT_ERRORS = ("CLUSTERDOWN", "UNKNOWN", "TRYAGAIN")


def stored_level(data: Path) -> int:
    """Returns the feature level that the owner of a data directory knows all members to have."""
    copies = [
        CELL_COPY.unpack_from(content, offset)
        for content in map(Path.read_bytes, data.glob("level.*.cell"))
        for offset in range(0, len(content) - CELL_COPY.size + 1, SECTOR_BYTES)
    ]
    written = [(generation, level) for length, generation, level in copies if length == 4]
    require(written, f"{data} has no feature level")
    return max(written)[1]


class Feature(Protocol):
    """Both methods raise one of `protocols.RETRYABLE` if the member gives no definite answer."""

    @property
    def name(self) -> str: ...

    @property
    def level(self) -> int: ...

    def attempt(self, port: int, key: str) -> str | None:
        """Uses the feature on `key`. Returns the refusal, if any. It is safe to repeat."""

    def mismatch(self, port: int, key: str, was_accepted: bool) -> str | None:
        """Returns how the stored data contradicts the outcome of an attempt, if it does."""


@dataclass(frozen=True)
class RedisFeature:
    name: str
    level: int
    # The commands, separated by " / ". `KEY` stands for the key.
    commands: str
    # Returns a positive number once the commands have taken effect. `None` if they store nothing.
    query: str | None = "EXISTS KEY"
    database: int = 0

    def attempt(self, port: int, key: str) -> str | None:
        client = RedisClient(port)
        commands = [line.replace("KEY", key).split() for line in self.commands.split(" / ")]
        try:
            # After a refused SELECT, the rest of a pipeline would write to database 0.
            if commands[0][0] == "SELECT":
                client.pipeline(commands[0])
            client.pipeline(*commands)
        except resp.ErrorReply as error:
            if str(error).startswith(TRANSIENT_ERRORS):
                raise
            return str(error)
        return None

    def mismatch(self, port: int, key: str, was_accepted: bool) -> str | None:
        if self.query is None:
            return None
        for database in sorted({0, self.database}):
            is_expected = was_accepted and database == self.database
            line = self.query if is_expected else "EXISTS KEY {KEY}.other"
            query = line.replace("KEY", key)
            reply = RedisClient(port).pipeline(("SELECT", database), query.split())[-1]
            if (reply > 0) != is_expected:
                return f"{query} returns {reply} in database {database}"
        return None


@dataclass(frozen=True)
class BucketSetting:
    """The key is the name of a new bucket."""

    # The subresource.
    name: str
    level: int
    document: str

    def attempt(self, port: int, key: str) -> str | None:
        call_s3(port, "PUT", key, accept=(200, 409))
        call_s3(port, "PUT", key, self.name, self.document)
        return None

    def mismatch(self, port: int, key: str, was_accepted: bool) -> str | None:
        status, content = call_s3(port, "GET", key, self.name, accept=(200, 404))
        text = content.decode()
        is_right = text == self.document if was_accepted else status == 404
        return None if is_right else f"GET /{key}?{self.name} returns {status} {text}"


def call_s3(
    port: int,
    method: str,
    resource: str,
    subresource: str = "",
    body: str = "",
    accept: tuple[int, ...] = (200,),
) -> tuple[int, bytes]:
    """Returns the status and the body. Unlike `s3.signed_headers`, this can sign a query."""
    query = subresource and f"{subresource}="
    now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    scope = f"{now[:8]}/us-east-1/s3/aws4_request"
    headers = {"host": f"{HOST}:{port}", "x-amz-content-sha256": s3.PAYLOAD, "x-amz-date": now}
    names, lines = ";".join(headers), [f"{name}:{value}" for name, value in headers.items()]
    canonical = "\n".join([method, f"/{resource}", query, *lines, "", names, s3.PAYLOAD])
    text = "\n".join([s3.ALGORITHM, now, scope, hashlib.sha256(canonical.encode()).hexdigest()])
    digest = f"AWS4{s3.SECRET}".encode()
    for part in (*scope.split("/"), text):
        digest = hmac.digest(digest, part.encode(), "sha256")
    fields = f"Credential={s3.ACCESS_KEY}/{scope}, SignedHeaders={names}, Signature={digest.hex()}"
    headers["authorization"] = f"{s3.ALGORITHM} {fields}"
    path = f"/{resource}?{query}".rstrip("?")
    response, content = exchange(port, method, path, body.encode(), headers)
    if response.status not in accept:
        raise UnexpectedResponse(f"{method} {path}: {response.status} {content.decode()}")
    return response.status, content


_LONG_SCRIPT = f"EVAL redis.call('set',ARGV[1],1)--{'x' * 200_000} 1 KEY KEY"
_KEY_VALUE = (
    RedisFeature("expiry", 0, "SET KEY v EX 86400", "TTL KEY"),
    RedisFeature("hash", 0, "HSET KEY f v", "HEXISTS KEY f"),
    RedisFeature("list", 0, "RPUSH KEY v", "LLEN KEY"),
    RedisFeature("set", 0, "SADD KEY v", "SISMEMBER KEY v"),
    RedisFeature("sorted-set", 0, "ZADD KEY 2.5 v", "ZCOUNT KEY 2.5 2.5"),
    RedisFeature("bitmap", 1, "SETBIT KEY 9 1", "GETBIT KEY 9"),
    RedisFeature("script", 1, "EVAL redis.call('set',ARGV[1],1) 1 KEY KEY"),
    RedisFeature("xadd", 3, "XADD KEY * f v", "XLEN KEY"),
    RedisFeature(
        "xadd-in-multi", 3, "MULTI / SET {KEY}.other 1 / XADD KEY * f v / EXEC", "XLEN KEY"
    ),
    RedisFeature(
        "xadd-in-script", 3, "EVAL redis.call('xadd',ARGV[1],'*','f','v') 1 KEY KEY", "XLEN KEY"
    ),
    RedisFeature("repeated-script", 1, " / ".join(["MULTI", *[_LONG_SCRIPT] * 24, "EXEC"])),
)
_SELECT_SCRIPT = "redis.call('select',1);redis.call('set','KEY',1)"
_CORS = (
    "<CORSConfiguration><CORSRule><AllowedOrigin>*</AllowedOrigin>"
    "<AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>"
)
FEATURES: dict[str, tuple[Feature, ...]] = {
    "raft-kv": (
        *_KEY_VALUE,
        RedisFeature("publish", 1, "PUBLISH KEY message", None),
        RedisFeature("select", 3, "SELECT 1 / SET KEY v", database=1),
        RedisFeature("select-in-script", 3, f"EVAL {_SELECT_SCRIPT} 0", database=1),
    ),
    "store": (*_KEY_VALUE, RedisFeature("publish", 3, "PUBLISH KEY message", None)),
    "queue": (),
    "chat": (),
    "files": (BucketSetting("cors", 3, _CORS),),
}
