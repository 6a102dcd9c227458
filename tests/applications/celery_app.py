"""Checks that Celery loses no task through a failover, with Redis as broker and result backend.

The worker process imports this file for its tasks, and connects to a different member than the
producer does.
"""

import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from celery import Celery, chord, group
from failover import assert_only_database_has_keys, during_failover, report, tolerate, urls
from kombu.exceptions import OperationalError
from redis import RedisError

DATABASE = 1
TIMEOUT_S = 60
CHORD_SIZE = 4
# Containers often run as root, and the warning would obscure the errors in the log.
ROOT_WARNING_FILTER = "ignore:You're running the worker with superuser privileges"

app = Celery("celery_app")
app.conf.update(result_backend_always_retry=True, task_acks_late=True)


@app.task(name="square")
def square(number):
    return number * number


@app.task(name="total")
def total(numbers):
    return sum(numbers)


def environment(url):
    return {"CELERY_BROKER_URL": url, "CELERY_RESULT_BACKEND": url}


def wait_for_worker(worker):
    """Pings the worker, which exercises the broker's publish/subscribe channels."""
    deadline = time.monotonic() + TIMEOUT_S
    while not app.control.ping(limit=1):
        assert worker.poll() is None, "the worker exited"
        assert time.monotonic() < deadline, "the worker does not respond"


def produce(worker):
    wait_for_worker(worker)
    assert (square.s(3) | square.s()).delay().get(TIMEOUT_S) == 81
    accepted = []

    def submit(first):
        numbers = range(first, first + CHORD_SIZE)
        try:
            result = chord([square.s(number) for number in numbers])(total.s())
        except (OperationalError, RedisError) as error:
            tolerate(error)
        else:
            accepted.append((result, sum(number * number for number in numbers)))

    during_failover(submit)

    for result, expected in accepted:
        assert result.get(TIMEOUT_S) == expected
    wait_for_worker(worker)
    assert group(square.s(number) for number in range(4))().get(TIMEOUT_S) == [0, 1, 4, 9]
    assert_only_database_has_keys(DATABASE)
    report(f"{len(accepted)} chords of {CHORD_SIZE} tasks completed")


def main():
    producer_url, worker_url = urls(DATABASE)
    os.environ.update(environment(producer_url))
    command = [sys.executable, "-m", "celery", "--quiet", "--app", "celery_app", "worker"]
    with tempfile.TemporaryFile("w+") as log:
        worker = subprocess.Popen(
            [*command, "--concurrency", "2"],
            cwd=Path(__file__).parent,
            env={**os.environ, **environment(worker_url), "PYTHONWARNINGS": ROOT_WARNING_FILTER},
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
        )
        try:
            produce(worker)
        finally:
            # The runner kills the process group, and with it a worker that does not stop.
            worker.terminate()
            log.seek(0)
            for line in log:
                print(f"worker: {line}", end="")


if __name__ == "__main__":
    main()
