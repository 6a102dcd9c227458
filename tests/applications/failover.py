"""The Python programs' side of the protocol that run.py describes."""

import itertools
import os
import sys
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from redis import Redis
from redis.exceptions import ClusterDownError

# Each worker completes this many steps before the kill, and again after the election.
STEPS = 5
DATABASES = 16

errors = []
_killing = threading.Event()
_elected = threading.Event()


def urls(database=0):
    return [f"redis://127.0.0.1:{port}/{database}" for port in sys.argv[1:]]


def assert_only_database_has_keys(database):
    sizes = {number: Redis.from_url(urls(number)[0]).dbsize() for number in range(DATABASES)}
    assert [number for number, size in sizes.items() if size] == [database], sizes


def tolerate(error):
    """Records an error that raft-kv documents for a failover, and raises any other."""
    is_documented = isinstance(error, ClusterDownError) or "UNKNOWN" in str(error)
    if not (is_documented and _killing.is_set()):
        raise error
    errors.append(f"{type(error).__name__}: {error}")


def during_failover(*steps):
    """Repeats each step on its own thread while the leader is killed and replaced."""
    warm = threading.Semaphore(0)

    def work(step):
        numbers = itertools.count()
        try:
            for _ in range(STEPS):
                step(next(numbers))
        finally:
            warm.release()
        while not _elected.is_set():
            step(next(numbers))
        for _ in range(STEPS):
            step(next(numbers))

    with ThreadPoolExecutor(len(steps)) as pool:
        workers = [pool.submit(work, step) for step in steps]
        for _ in steps:
            warm.acquire()
        _kill_leader()
        _elected.set()
        for worker in workers:
            worker.result()
    _killing.clear()


def in_stages(count, step):
    """Runs `count` steps in equal stages. Each stage but the first starts with a leader kill."""
    stages = int(os.environ["KILLS"]) + 1
    with ThreadPoolExecutor(1) as pool:
        for stage in range(stages):
            failover = pool.submit(_kill_leader) if stage else None
            for number in range(stage * count // stages, (stage + 1) * count // stages):
                step(number)
            if failover:
                failover.result()


def _kill_leader():
    _killing.set()
    print("kill", flush=True)
    sys.stdin.readline()


def report(summary):
    print(f"{summary}; errors: {len(errors)}")
    for error, count in Counter(errors).items():
        print(f"{count} x {error}")
