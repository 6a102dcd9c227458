"""The tables, statements and values that all clients share."""

from __future__ import annotations

from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from typing import NamedTuple

SCHEMA = """
DROP TABLE IF EXISTS items, tags;
CREATE TABLE items (id int PRIMARY KEY, name text);
INSERT INTO items VALUES (1, 'a'), (2, 'b'), (3, 'c'), (4, 'd'), (5, 'e');
CREATE TABLE tags (item int REFERENCES items DEFERRABLE INITIALLY DEFERRED);
"""

INSERT = "INSERT INTO items VALUES ($1, $2)"
INSERT_TAG = "INSERT INTO tags VALUES ($1)"
SELECT = "SELECT name FROM items WHERE id = $1"
UPDATE = "UPDATE items SET name = $1 WHERE id = $2"
COUNT = "SELECT count(*) FROM items"
IDS = "SELECT id FROM items WHERE id > $1 ORDER BY id"
NAMES = "SELECT name FROM items WHERE id < $1 ORDER BY id DESC"

# SQLSTATE codes.
ABORTED = "25P02"
BAD_INPUT = "22P02"
DIVISION_BY_ZERO = "22012"
DUPLICATE = "23505"
FOREIGN_KEY = "23503"
SYNTAX = "42601"
UNKNOWN_TABLE = "42P01"


class Step(NamedTuple):
    """A statement and its expected SQLSTATE. Without parameters, it is a simple query."""

    sql: str
    parameters: tuple[object, ...] = ()
    error: str | None = None


SEQUENCES = {
    "statements": [
        Step("SELECT * FROM items ORDER BY id"),
        Step(INSERT, (6, "it's, $2 = 'é'")),
        Step(UPDATE, (None, 1)),
        Step(SELECT, (6,)),
        Step(SELECT, (99,)),
    ],
    "multi-statement": [
        Step("SELECT 1; UPDATE items SET name = 'x' WHERE id < 3; SELECT 'a;b', 2"),
        Step("SELECT 1; SELECT 1 / 0; SELECT 3", error=DIVISION_BY_ZERO),
        Step("SELECT 1; SELEC 2", error=SYNTAX),
        Step(COUNT),
    ],
    "parse-error": [
        Step("SELEC $1", (1,), SYNTAX),
        Step(SELECT, (1,)),
        Step("SELECT * FROM missing WHERE id = $1", (1,), UNKNOWN_TABLE),
        Step(SELECT, (2,)),
    ],
    # The planner evaluates the division, at Bind.
    "bind-error": [
        Step("SELECT 6 / $1::int4", (2,)),
        Step("SELECT 6 / $1::int4", (0,), DIVISION_BY_ZERO),
        Step("SELECT 6 / $1::int4", (3,)),
    ],
    "commit-error": [
        Step("BEGIN"),
        Step(INSERT_TAG, (99,)),
        Step("COMMIT", error=FOREIGN_KEY),
        Step(SELECT, (1,)),
    ],
    "implicit-commit-error": [
        Step(INSERT_TAG, (99,), FOREIGN_KEY),
        Step("INSERT INTO tags VALUES (98)", error=FOREIGN_KEY),
        Step(SELECT, (1,)),
    ],
    "savepoints": [
        Step("BEGIN"),
        Step(INSERT, (6, "f")),
        Step("SAVEPOINT s"),
        Step(INSERT, (1, "x"), DUPLICATE),
        Step("ROLLBACK TO s"),
        Step("RELEASE s"),
        Step("COMMIT"),
    ],
    "aborted-transaction": [
        Step("BEGIN"),
        Step(INSERT, (1, "x"), DUPLICATE),
        Step(SELECT, (1,), ABORTED),
        Step(COUNT, error=ABORTED),
        Step("COMMIT"),
        Step(COUNT),
    ],
    "listen-notify": [
        Step("LISTEN news"),
        Step("NOTIFY news, 'one'"),
        Step("SELECT pg_notify($1, $2)", ("news", "two")),
        Step("UNLISTEN news"),
    ],
}


class Batch(NamedTuple):
    """One statement that is executed for each row, before a single Sync."""

    sql: str
    rows: list[tuple[object, ...]]
    error: str | None = None


BATCHES = {
    "executemany": Batch(INSERT, [(6, "f"), (7, "g"), (8, "h")]),
    "executemany-error": Batch(INSERT, [(6, "f"), (1, "x"), (8, "h")], DUPLICATE),
}
BATCH_WITH_COMMIT_ERROR = Batch(INSERT_TAG, [(1,), (99,), (2,)], FOREIGN_KEY)

# Each inner list ends with a Sync.
PIPELINES = {
    "pipeline-syncs": [
        [Step(INSERT, (6, "f")), Step(SELECT, (6,))],
        [Step(INSERT, (7, "g")), Step(INSERT, (1, "x"), DUPLICATE), Step(SELECT, (7,))],
        [Step(SELECT, (2,))],
    ],
    "pipeline-commit-error": [
        [Step(INSERT_TAG, (99,), FOREIGN_KEY), Step(UPDATE, ("x", 1)), Step(SELECT, (1,))],
    ],
}


class Value(NamedTuple):
    """A value in PostgreSQL's text format, and as the Python object that asyncpg encodes."""

    type: str
    text: str | None
    native: object

    @property
    def sql(self) -> str:
        return f"SELECT $1::{self.type}"


MOMENT = datetime(2024, 2, 29, 12, 34, 56, tzinfo=timezone.utc)
PRECISE_MOMENT = MOMENT.replace(microsecond=789000)
UUID = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"
# asyncpg encodes the largest datetime as infinity.
INFINITY = datetime.max

VALUES = [
    *(Value("text", it, it) for it in ["007", "1e5", "NaN"]),
    *(Value("numeric", it, Decimal(it)) for it in ["0", "12.50", "-0.001", "10000", "1e20", "NaN"]),
    Value("timestamp", "2024-02-29 12:34:56", MOMENT.replace(tzinfo=None)),
    Value("timestamp", "2024-02-29 12:34:56.789", PRECISE_MOMENT.replace(tzinfo=None)),
    Value("timestamp", "infinity", INFINITY),
    Value("timestamptz", "2024-02-29 12:34:56+00", MOMENT),
    Value("timestamptz", "2024-02-29 12:34:56.789+00", PRECISE_MOMENT),
    Value("timestamptz", "infinity", INFINITY),
    Value("date", "1999-12-31", date(1999, 12, 31)),
    Value("time", "12:34:56.5", time(12, 34, 56, 500000)),
    Value("interval", "3 days 04:05:06", timedelta(days=3, hours=4, minutes=5, seconds=6)),
    Value("uuid", UUID, UUID),
    Value("bool", "true", True),
    Value("int2", "-7", -7),
    Value("int4", "123456", 123456),
    Value("int8", "9007199254740993", 9007199254740993),
    Value("float8", "1.5", 1.5),
    Value("json", '{"a":1}', '{"a":1}'),
    Value("jsonb", '{"a":1}', '{"a":1}'),
    Value("bytea", r"\x00ff41", b"\x00\xffA"),
    Value("int4[]", "{1,NULL,3}", [1, None, 3]),
    Value("text", None, None),
]
