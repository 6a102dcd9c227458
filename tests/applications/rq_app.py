"""Checks that RQ, on one queue, keeps track of every acknowledged job through several failovers.

RQ does not run a job again if its worker loses a reply, so a few jobs may remain unfinished. Each
of them must be in the queue, the intermediate queue or a registry.
"""

import itertools
import os
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter

from failover import errors, in_stages, report, tolerate, urls
from redis import ConnectionError as Disconnected
from redis import Redis, RedisError
from rq import Queue

NAME = "squares"
JOBS = int(os.environ.get("JOBS", "600"))
# The producer pauses at this many waiting jobs, so that the workers keep pace with the kills.
BACKLOG_MAX = 10
# A kill can interrupt the job that a worker runs, and the one that it fetches next.
UNFINISHED_MAX = 2 * len(urls()) * int(os.environ["KILLS"])
TIMEOUT_S = 60
POLL_S = 0.02
LOG_LINES = 40

exits = []


def supervise_worker(url, log):
    """Runs `rq worker`, and restarts it when it exits. The runner stops it in the end."""
    command = [sys.executable, "-m", "rq.cli", "worker", "--quiet", "--url", url, NAME]
    while True:
        exits.append(subprocess.call(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log))


class Producer:
    """Uses the members in turn."""

    def __init__(self):
        connections = [Redis.from_url(url, socket_timeout=2 * TIMEOUT_S) for url in urls()]
        self.queues = itertools.cycle([Queue(NAME, connection) for connection in connections])
        self.acknowledged = {}

    def retry(self, action):
        deadline = time.monotonic() + TIMEOUT_S
        while time.monotonic() < deadline:
            try:
                return action(next(self.queues))
            except Disconnected:
                errors.append("the member is down")
            except RedisError as error:
                tolerate(error)
        raise TimeoutError("no member responds")

    def await_backlog(self, limit):
        deadline = time.monotonic() + TIMEOUT_S
        while self.retry(len) > limit:
            assert time.monotonic() < deadline, "the workers do not take jobs"
            time.sleep(POLL_S)

    def enqueue(self, number):
        self.await_backlog(BACKLOG_MAX)
        # Each attempt creates a job with a new ID.
        job = self.retry(lambda queue: queue.enqueue("operator.mul", number, number))
        self.acknowledged[job.id] = number


def locate(queue, acknowledged):
    """Counts the jobs by where they are."""
    # Jobs pass through these places in this order, so one that moves meanwhile is not missed.
    places = {
        "in the queue": queue.job_ids,
        "in the intermediate queue": queue.intermediate_queue.get_job_ids(),
        "in the started registry": queue.started_job_registry.get_job_ids(cleanup=False),
        "in the failed registry": queue.failed_job_registry.get_job_ids(cleanup=False),
        "finished": queue.finished_job_registry.get_job_ids(cleanup=False),
    }
    counts = Counter()
    for job_id, number in acknowledged.items():
        job = queue.fetch_job(job_id)
        assert job and tuple(job.args) == (number, number), f"job {number} is lost"
        place = next((place for place, ids in reversed(places.items()) if job_id in ids), None)
        assert place, f"job {number} is {job.get_status()}, but in no queue or registry"
        if place == "finished":
            values = [result.return_value for result in job.results()]
            assert number * number in values, (number, values)
        counts[place] += 1
    return counts


def run(log):
    for url in urls():
        threading.Thread(target=supervise_worker, args=[url, log], daemon=True).start()
    producer = Producer()

    in_stages(JOBS, producer.enqueue)

    producer.await_backlog(0)
    # A result is awaited with a blocking read of a stream.
    last = producer.retry(lambda queue: queue.enqueue("operator.mul", 6, 7))
    assert last.latest_result(timeout=TIMEOUT_S).return_value == 42
    counts = producer.retry(lambda queue: locate(queue, producer.acknowledged))
    assert counts["finished"] >= JOBS - UNFINISHED_MAX, counts
    places = ", ".join(f"{count} {place}" for place, count in counts.most_common())
    report(f"{JOBS} jobs: {places}; {len(exits)} workers restarted")


def main():
    with tempfile.TemporaryFile("a+") as log:
        try:
            run(log)
        except Exception:
            log.seek(0)
            for line in log.readlines()[-LOG_LINES:]:
                print(f"worker: {line}", end="")
            raise


main()
