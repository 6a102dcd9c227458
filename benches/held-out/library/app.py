"""A lending library, with loans and reviews in SQLite. Usage: app.py IP PORT DIRECTORY."""

import json
import sqlite3
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

ip, port, directory = sys.argv[1:]
db = sqlite3.connect(Path(directory, "library.db"), check_same_thread=False)
# The checkpoint syncs any commit that the previous process left unsynced.
db.executescript("""
    PRAGMA journal_mode = WAL;
    PRAGMA synchronous = FULL;
    CREATE TABLE IF NOT EXISTS loans (book INTEGER PRIMARY KEY, reader TEXT NOT NULL);
    CREATE TABLE IF NOT EXISTS reviews (id TEXT PRIMARY KEY, book INTEGER, stars INTEGER);
    PRAGMA wal_checkpoint(TRUNCATE);
""")


class Loans:
    def __init__(self, lock: threading.Lock) -> None:
        self.lock = lock

    def borrow(self, book: int, reader: str) -> bool:
        """Returns False if the book is already on loan."""
        try:
            with self.lock, db:
                db.execute("INSERT INTO loans VALUES (?, ?)", (book, reader))
        except sqlite3.IntegrityError:
            return False
        return True


class Reviews:
    def __init__(self, lock: threading.Lock) -> None:
        self.lock = lock

    def add(self, book: int, review: str, stars: int) -> None:
        with self.lock, db:
            db.execute("INSERT OR IGNORE INTO reviews VALUES (?, ?, ?)", (review, book, stars))

    def ratings(self, book: int) -> list[int]:
        with self.lock:
            rows = db.execute("SELECT stars FROM reviews WHERE book = ?", (book,))
            return [stars for (stars,) in rows]


loans = Loans(threading.Lock())
reviews = Reviews(threading.Lock())


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        _, _, book = self.path.split("/")
        self.respond(200, {"ratings": reviews.ratings(int(book))})

    def do_POST(self) -> None:
        _, _, book, collection = self.path.split("/")
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if collection == "reviews":
            reviews.add(int(book), body["id"], body["stars"])
            self.respond(201, {})
        elif loans.borrow(int(book), body["reader"]):
            self.respond(201, {})
        else:
            self.respond(409, {"error": "the book is on loan"})

    def respond(self, status: int, body: object) -> None:
        data = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)


ThreadingHTTPServer.request_queue_size = 128
ThreadingHTTPServer((ip, int(port)), Handler).serve_forever()
