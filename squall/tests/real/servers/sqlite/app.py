"""Counters in SQLite, with a connection and a thread for each request.

Usage: app.py DATABASE JOURNAL_MODE SYNCHRONOUS [fork]

With `fork`, each request is served by a child process instead.
"""

from __future__ import annotations

import fcntl
import json
import socketserver
import sqlite3
import sys
import time
from contextlib import closing, suppress
from http.server import BaseHTTPRequestHandler

PATH, JOURNAL_MODE, SYNCHRONOUS = sys.argv[1:4]
SCHEMA = """
CREATE TABLE IF NOT EXISTS counter (id INTEGER PRIMARY KEY, n INTEGER);
INSERT OR IGNORE INTO counter VALUES (1001, 0), (1002, 0), (1003, 0), (1004, 0);
CREATE TABLE IF NOT EXISTS receipt (request TEXT UNIQUE, counter INTEGER, weight, password);
"""


def connect() -> sqlite3.Connection:
    database = sqlite3.connect(PATH, isolation_level=None, detect_types=sqlite3.PARSE_COLNAMES)
    database.execute(f"PRAGMA synchronous = {SYNCHRONOUS}")
    return database


def racy(database: sqlite3.Connection, key: int, request: str) -> None:
    rows = database.execute("SELECT n FROM counter WHERE id = ?", (key,)).fetchall()
    count = rows[0][0] if rows else 0
    database.execute("BEGIN IMMEDIATE")
    database.execute("INSERT OR REPLACE INTO counter (id, n) VALUES (?, ?)", (key, count + 1))
    database.execute("INSERT INTO receipt (request, counter) VALUES (?, ?)", (request, key))
    database.execute("COMMIT")


def atomic(database: sqlite3.Connection, key: int, request: str) -> None:
    """Sleeps within its transaction, so that other requests must wait for the lock."""
    database.execute("BEGIN IMMEDIATE")
    rows = database.execute("SELECT n FROM counter WHERE id = ?", (key,)).fetchall()
    count = rows[0][0] if rows else 0
    time.sleep(0.003)
    database.execute("INSERT OR REPLACE INTO counter (id, n) VALUES (?, ?)", (key, count + 1))
    database.execute("INSERT INTO receipt (request, counter) VALUES (?, ?)", (request, key))
    database.execute("COMMIT")


def tour(database: sqlite3.Connection, key: int, request: str) -> None:
    """Uses each kind of parameter and result."""
    insert = "INSERT INTO receipt (request, weight, password) VALUES (:id, :weight, :word)"
    values = {"id": request, "weight": 1.5, "word": "hunter2-horse"}
    database.execute(insert, values)
    with suppress(sqlite3.IntegrityError):
        database.execute(insert, values)
    database.execute("SELECT * FROM receipt WHERE request = ?", (request,)).fetchall()
    database.execute("UPDATE counter SET n = ?2 WHERE id = ?1", (-7, None))
    database.execute("SELECT id FROM counter WHERE id > 1000").fetchall()

    # A converter makes Python read a value of any type as a blob.
    sqlite3.register_converter("raw", bytes)
    columns = """n "a [raw]", 'noon' "b [raw]", x'ff' "c [raw]", x'41' d"""
    database.execute(f"SELECT {columns} FROM counter WHERE id = 1001").fetchall()


def find_problem(database: sqlite3.Connection) -> str:
    query = """SELECT id, n, (SELECT count(*) FROM receipt WHERE counter = id) FROM counter"""
    for key, count, receipts in database.execute(query):
        if count != receipts:
            return f"counter {key} is {count} after {receipts} increments"
    return ""


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        _, name, key, request = self.path.split("/")
        with closing(connect()) as database:
            {"racy": racy, "atomic": atomic, "tour": tour}[name](database, int(key), request)
        self.respond("")

    def do_GET(self) -> None:
        with closing(connect()) as database:
            receipts = [row[0] for row in database.execute("SELECT request FROM receipt")]
            print(f"kept {len(receipts)} receipts", flush=True)
            self.respond(find_problem(database))

    def respond(self, problem: str) -> None:
        body = json.dumps({"problem": problem}).encode()
        self.send_response_only(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


# While this connection is open, closing another one does not copy the WAL into the database.
first = sqlite3.connect(PATH, isolation_level=None)
with open("startup.lock", "w") as lock:
    # SQLite does not wait for another node while it changes the journal mode.
    fcntl.lockf(lock, fcntl.LOCK_EX)
    first.execute(f"PRAGMA journal_mode = {JOURNAL_MODE}")
    time.sleep(0.003)
    first.executescript(f"PRAGMA synchronous = EXTRA; {SCHEMA} PRAGMA wal_checkpoint;")
socketserver.TCPServer.allow_reuse_address = True
if sys.argv[4:] == ["fork"]:
    first.close()
    socketserver.ForkingTCPServer(("", 8000), Handler).serve_forever()
socketserver.ThreadingTCPServer(("", 8000), Handler).serve_forever()
