"""Reads the time and the random numbers in every way that Python offers."""

import asyncio
import calendar
import datetime
import os
import queue
import random
import secrets
import select
import tempfile
import threading
import time
import uuid

# Each returns a time in seconds.
CLOCKS = {
    "time": time.time,
    "monotonic": time.monotonic,
    "perf_counter": time.perf_counter,
    "process_time": time.process_time,
    "thread_time": time.thread_time,
    "clock_gettime": lambda: time.clock_gettime(time.CLOCK_REALTIME),
    "gmtime": lambda: calendar.timegm(time.gmtime()),
    "asctime": lambda: time.mktime(time.strptime(time.asctime())),
    "ctime": lambda: time.mktime(time.strptime(time.ctime())),
    "strftime": lambda: time.mktime(time.strptime(time.strftime("%c"), "%c")),
    "datetime.now": lambda: datetime.datetime.now().timestamp(),
    "datetime.today": lambda: datetime.datetime.today().timestamp(),  # noqa: DTZ002
    "os.times": lambda: os.times().elapsed,
    "uuid1": lambda: uuid.uuid1().time / 1e7,
}


def wait_for_own_lock():
    with (lock := threading.Lock()):
        lock.acquire(timeout=10)


def wait_for_item():
    try:
        queue.SimpleQueue().get(timeout=10)
    except queue.Empty:
        pass


def wait_for_thread():
    thread = threading.Timer(10, lambda: None)
    thread.start()
    thread.join(60)


# Each takes ten seconds.
WAITS = {
    "asyncio.sleep": lambda: asyncio.run(asyncio.sleep(10)),
    "Event.wait": lambda: threading.Event().wait(10),
    "Lock.acquire": wait_for_own_lock,
    "select": lambda: select.select([], [], [], 10),
    "SimpleQueue.get": wait_for_item,
    "Thread.join": wait_for_thread,
}


def find_real_time():
    """Returns the clocks and waits that do not follow virtual time."""
    failures = []
    for name, wait in WAITS.items():
        start = time.monotonic()
        wait()
        if abs((elapsed := time.monotonic() - start) - 10) > 0.1:
            failures.append(f"{name} took {elapsed} s, not 10")

    # The virtual date is in the past.
    now = time.time()
    if datetime.date.today() != datetime.date.fromtimestamp(now):
        failures.append("date.today is the real date")

    before = {name: read() for name, read in CLOCKS.items()}
    time.sleep(60)
    for name, read in CLOCKS.items():
        if abs((elapsed := read() - before[name]) - 60) > 1.1:
            failures.append(f"{name} advanced by {elapsed} s in 60")
    return failures


def draw_random_values():
    """Returns values that must be equal in two runs with one seed."""
    names = [name for name in ("uuid1", "uuid4", "uuid6", "uuid7", "uuid8") if hasattr(uuid, name)]
    return [
        random.random(),
        random.Random().random(),
        random.SystemRandom().random(),
        secrets.token_hex(8),
        os.path.basename(tempfile.mktemp()),
        *(str(getattr(uuid, name)()) for name in names),
    ]
