"""The values in the archives of `squall/tests/data`, which earlier releases wrote.

Each function reads all of one system's values through a client port. It raises `Failure` if one
differs, or one of `protocols.RETRYABLE` if the member gives no definite answer.
"""

from __future__ import annotations

import json

from features import call_s3
from harness.checks import require
from protocols import RedisClient, UnexpectedResponse, exchange, request

ORIGIN = "https://app.example.com"
OBJECTS = {"empty": b"", "small": "Zoë".encode(), "dir/large": bytes(range(251)) * 20_000}
POLICY = {
    "Version": "2012-10-17",
    "Statement": [
        {
            "Effect": "Allow",
            "Principal": "*",
            "Action": "s3:GetObject",
            "Resource": "arn:aws:s3:::site/public/*",
        }
    ],
}


def expect(subject: str, actual: object, expected: object) -> None:
    require(actual == expected, f"{subject} is {actual!r:.300}, not {expected!r:.300}")


def expect_replies(port: int, replies: dict[str, object], database: int = 0) -> None:
    commands = [line.split() for line in replies]
    actual = RedisClient(port).pipeline(("SELECT", database), *commands)[1:]
    for (line, expected), reply in zip(replies.items(), actual):
        expect(line, reply, expected)


# ---- raft-kv.tgz ----


def first_keys(port: int) -> None:
    expect_replies(port, {"GET key300": "value-300", "GET key7": None, "STRLEN big": 100_000})


# ---- systems.txz ----


def typed_keys(port: int) -> None:
    strings = {f"GET key{number}": f"value-{number}" for number in range(60)}
    others = {
        "GET t": "1",
        "HGETALL h": ["a", "1"],
        "LRANGE l 0 -1": ["x", "y", "z"],
        "SMEMBERS s": ["m"],
        "ZRANGE z 0 -1 WITHSCORES": ["a", "1", "b", "2"],
    }
    expect_replies(port, {**strings, **others})
    # The key was set to expire after 63 years.
    require(RedisClient(port).pipeline(("TTL", "t"))[0] > 0, "t has lost its expiry")


def tasks(port: int) -> None:
    stats = request(port, "GET", "/stats")
    counts = [stats[status] for status in ("pending", "completed", "failed")]
    expect("the count of pending, completed and failed tasks", counts, [23, 5, 2])

    statuses = ["completed"] * 5 + ["failed"] * 2 + ["pending"] * 23
    for number, status in enumerate(statuses):
        task = request(port, "GET", f"/task/task-{number + 1}")
        payload = {"n": number, "to": "Zoë"}
        expected = ["mail", payload, status]
        expect(task["id"], [task["type"], task["payload"], task["status"]], expected)

        body = {"type": "mail", "payload": payload, "maxRetries": 1}
        again = request(port, "POST", "/task", body, {"Idempotency-Key": f"k{number}"})
        expect(f"k{number}", [again.get("duplicate"), again["taskId"]], [True, task["id"]])


def messages(port: int) -> None:
    expect("the lobby", _lobby(port), [("bot", f"héllo {number}") for number in range(40)])


def votes(port: int) -> None:
    expect("the poll", request(port, "GET", "/votes"), {"coffee": 1, "tea": 2})


# ---- snapshots.txz ----


def objects(port: int) -> None:
    for key, content in OBJECTS.items():
        expect(key, call_s3(port, "GET", f"bucket/{key}", accept=(200, 404)), (200, content))


def scripted_key(port: int) -> None:
    expect_replies(port, {"GET lua": "[1,4,9]"})


def one_task(port: int) -> None:
    task = request(port, "GET", "/task/task-1")
    expect("task-1", [task["type"], task["payload"]], ["mail", "marker"])


def one_message(port: int) -> None:
    expect("the lobby", _lobby(port), [("bot", "marker")])


# ---- streams.txz ----


def stream(port: int, database: int = 0) -> None:
    replies = {
        "XRANGE s - +": [["1-1", ["a", "b"]], ["2-1", ["c", "d"]], ["3-1", ["e", "f"]]],
        "XPENDING s g": [1, "2-1", "2-1", [["w", "1"]]],
    }
    expect_replies(port, replies, database)


def bucket_settings(port: int) -> None:
    expect("the policy", json.loads(call_s3(port, "GET", "site", "policy")[1]), POLICY)
    expect("private", call_s3(port, "GET", "site/private")[1], b"marker")

    # The policy and the CORS rule also apply to requests without credentials.
    public, content = exchange(port, "GET", "/site/public/a", headers={"Origin": ORIGIN})
    private, _ = exchange(port, "GET", "/site/private")
    if 503 in (public.status, private.status):
        raise UnexpectedResponse("the bucket is unavailable")
    expect("public/a", content, b"marker")
    expect("the allowed origin", public.getheader("Access-Control-Allow-Origin"), ORIGIN)
    expect("the status of private, without credentials", private.status, 403)


def _lobby(port: int) -> list[tuple[str, str]]:
    page = request(port, "GET", "/rooms/lobby/messages?since=0&limit=100")
    return [(message["user"], message["content"]) for message in page["messages"]]
