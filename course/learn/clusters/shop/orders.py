"""The order service. It reserves stock, and a worker charges each order from an outbox.

Usage: orders.py HOST:PORT DIRECTORY PAYMENTS_HOST:PORT
"""

import sqlite3
import sys
import threading
import time
import uuid
from pathlib import Path

from service import BUG, Database, Object, call, serve

ADDRESS, DIRECTORY, PAYMENTS = sys.argv[1:]
INITIAL_STOCK = 5
database = Database(
    Path(DIRECTORY, "orders.db"),
    """
    CREATE TABLE IF NOT EXISTS stock (item PRIMARY KEY, remaining INTEGER);
    CREATE TABLE IF NOT EXISTS orders (id INTEGER PRIMARY KEY, request, item);
    CREATE INDEX IF NOT EXISTS by_request ON orders (request);
    CREATE TABLE IF NOT EXISTS outbox (order_id INTEGER PRIMARY KEY);
    """,
)


def stock_of(sql: sqlite3.Connection, item: int) -> int:
    row = sql.execute("SELECT remaining FROM stock WHERE item = ?", [item]).fetchone()
    return int(row[0]) if row else INITIAL_STOCK


def place_order(body: Object) -> tuple[int, Object]:
    request, item = body["request"], body["item"]
    with database.transaction() as sql:
        displayed_stock = stock_of(sql, item)
    time.sleep(0.005)  # Stands for looking up the price.

    with database.transaction() as sql:
        known = sql.execute("SELECT id FROM orders WHERE request = ?", [request]).fetchone()
        if known and BUG != "ignore-request-id":
            return 200, {"order": known[0]}
        stock = stock_of(sql, item)
        if (displayed_stock if BUG == "stock-race" else stock) < 1:
            return 409, {"error": "sold out"}
        sql.execute("INSERT OR REPLACE INTO stock VALUES (?, ?)", [item, stock - 1])
        order = sql.execute("INSERT INTO orders VALUES (NULL, ?, ?)", [request, item]).lastrowid
        if BUG != "late-outbox":
            sql.execute("INSERT INTO outbox VALUES (?)", [order])
    time.sleep(0.02)  # Stands for rendering the confirmation.

    if BUG == "late-outbox":
        with database.transaction() as sql:
            sql.execute("INSERT INTO outbox VALUES (?)", [order])
    return 200, {"order": order}


def report_state(_body: Object) -> tuple[int, Object]:
    with database.transaction() as sql:
        orders = sql.execute("SELECT id, request FROM orders").fetchall()
        return 200, {
            "orders": [{"id": order, "request": request} for order, request in orders],
            "stock": sql.execute("SELECT item, remaining FROM stock").fetchall(),
            "outbox": sql.execute("SELECT count(*) FROM outbox").fetchone()[0],
        }


def drain_outbox() -> None:
    while True:
        with database.transaction() as sql:
            due = [row[0] for row in sql.execute("SELECT order_id FROM outbox")]
        for order in due:
            key = uuid.uuid4().hex if BUG == "fresh-key" else f"order-{order}"
            try:
                call(PAYMENTS, "/charges", {"key": key, "order": order})
            except OSError as error:
                print(f"will charge order {order} again: {error}")
                break
            with database.transaction() as sql:
                sql.execute("DELETE FROM outbox WHERE order_id = ?", [order])
        time.sleep(0.05)


threading.Thread(target=drain_outbox, daemon=True).start()
serve(ADDRESS, {"POST /orders": place_order, "GET /state": report_state})
