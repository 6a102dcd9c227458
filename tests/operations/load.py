"""Threads that write continuously, and the record of the acknowledged writes."""

import itertools
import threading
from collections import Counter

from cluster import require
from protocols import RETRYABLE

WRITERS = 3
# The delay between one writer's attempts while a step waits for writes.
FAST_PACE_SECONDS = 0.05
# A failed read repeats at most this many keys.
BATCH_KEYS = 50


class Load:
    """A context manager that writes to a cluster's running members in turn."""

    def __init__(self, cluster, client_type, inherited=None):
        """`inherited` has the receipts of the writes that a restored cluster starts with."""
        self.cluster, self.client_type = cluster, client_type
        self._clients = {}
        self._lock = threading.Lock()
        self._receipts = dict(inherited or {})
        self._acknowledged_by = Counter()
        self._last_errors = {}
        self._fatal_errors = []
        self._stopping = threading.Event()
        self._is_awaited = False
        self._threads = []
        self._turns = itertools.count()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()

    def start(self):
        self._retry("the first response", lambda client: client.prepare())
        for writer in range(WRITERS):
            self._threads.append(threading.Thread(target=self._write, args=[writer], daemon=True))
            self._threads[-1].start()

    def stop(self):
        self._stopping.set()
        for thread in self._threads:
            thread.join()

    def receipts(self):
        with self._lock:
            return dict(self._receipts)

    def progress(self, count):
        """Waits for `count` further writes, including one through each running member."""
        with self._lock:
            before = self._acknowledged_by.copy()

        def gained():
            with self._lock:
                return self._acknowledged_by - before

        def is_reached():
            require(not self._fatal_errors, f"a writer failed: {self._fatal_errors}")
            new = gained()
            return sum(new.values()) >= count and all(new[it.name] for it in self.cluster.running())

        def detail():
            return f"acknowledged: {dict(gained())}\n{self._errors()}"

        self._is_awaited = True
        self.cluster.until(f"{count} writes", is_reached, detail)
        self._is_awaited = False

    def write_once(self, key):
        receipt = self._retry(f"the write of {key}", lambda client: client.write(key))
        with self._lock:
            self._receipts[key] = receipt

    def lost(self, receipts):
        """Reads the writes back, and returns the keys of those that are absent or altered."""
        require(not self._fatal_errors, f"a writer failed: {self._fatal_errors}")
        items, lost = list(receipts.items()), []
        for start in range(0, len(items), BATCH_KEYS):
            batch = dict(items[start : start + BATCH_KEYS])
            lost += self._retry("a read", lambda client, batch=batch: client.missing(batch))
        return lost

    def _attempt(self, action):
        """Tries `action` on the next member. Returns its name and the result, or `None`."""
        members = self.cluster.running()
        member = members[next(self._turns) % len(members)]
        try:
            if member.name not in self._clients:
                self._clients[member.name] = self.client_type(member.client_port)
            return member.name, action(self._clients[member.name])
        except RETRYABLE as error:
            self._last_errors[member.name] = error
            return None

    def _retry(self, goal, action):
        answer = None

        def is_answered():
            nonlocal answer
            answer = self._attempt(action)
            return answer

        self.cluster.until(goal, is_answered, self._errors)
        return answer[1]

    def _errors(self):
        errors = sorted(self._last_errors.copy().items())
        return "\n".join(f"last error from {name}: {error!r}" for name, error in errors)

    def _pace(self):
        return FAST_PACE_SECONDS if self._is_awaited else self.client_type.PACE_SECONDS

    def _write(self, writer):
        number = 0
        try:
            while not self._stopping.wait(self._pace()):
                key = f"{self.cluster.directory.name}-{writer}-{number}"
                if answer := self._attempt(lambda client, key=key: client.write(key)):
                    with self._lock:
                        self._acknowledged_by[answer[0]] += 1
                        self._receipts[key] = answer[1]
                    number += 1
        except Exception as error:
            self._fatal_errors.append(error)
            raise
