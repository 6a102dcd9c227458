"""The payment service, which makes one charge for each idempotency key.

Usage: payments.py HOST:PORT DIRECTORY
"""

import sys
from pathlib import Path

from service import Database, Object, serve

ADDRESS, DIRECTORY = sys.argv[1:]
database = Database(
    Path(DIRECTORY, "payments.db"),
    "CREATE TABLE IF NOT EXISTS charges (key TEXT PRIMARY KEY, order_id INTEGER);",
)


def charge(body: Object) -> tuple[int, Object]:
    with database.transaction() as sql:
        sql.execute("INSERT OR IGNORE INTO charges VALUES (:key, :order)", body)
    return 200, {}


def list_charges(_body: Object) -> tuple[int, Object]:
    with database.transaction() as sql:
        return 200, {"orders": [row[0] for row in sql.execute("SELECT order_id FROM charges")]}


serve(ADDRESS, {"POST /charges": charge, "GET /charges": list_charges})
