#!/usr/bin/env python3
"""A worker of squall's queue: it takes one task after the other, and does it.

Start as many as you like; each needs a name of its own:

    WORKER_ID=worker-2 ./worker.py

QUEUE_URL has the members of the queue, with commas. QUEUE_TOKEN is the password, if there is one.
"""

import http.client
import json
import os
import random
import signal
import threading
import time
import urllib.error
import urllib.request
from typing import Any

MEMBERS = os.environ.get(
    "QUEUE_URL", "http://127.0.0.1:3000,http://127.0.0.1:3001,http://127.0.0.1:3002"
).split(",")
WORKER_ID = os.environ.get("WORKER_ID") or f"worker-{os.getpid()}"
TOKEN = os.environ.get("QUEUE_TOKEN")

# How long a task is this worker's without a heartbeat, and how long it waits for a task at a time.
LEASE_MS = 10_000
WAIT_MS = 20_000
# A member that has just died is not worth a word. After so many tries in vain something is wrong.
TRIES_SILENT = 15


def work(task: dict, lease: "Lease") -> Any:
    """Does a task, and returns its result. If this raises an exception, the task is tried again.

    A task can come twice: if a worker dies, or is late, another one begins anew. So let whoever you
    write to remember task["id"], and call lease.check() before steps that cannot be undone.
    """
    time.sleep(random.uniform(0.1, 0.3))
    lease.check()
    payload = task["payload"]
    if task["type"] == "email":
        return {"sent": True, "to": payload.get("to")}
    return {"result": "processed"}


class LeaseLost(Exception):
    """Somebody else has the task by now."""


class Lease:
    """Keeps a task until its work is done."""

    def __init__(self, task: dict) -> None:
        self.task = task["id"]
        self.token = task["lease"]["token"]
        self.is_lost = False
        self.is_done = threading.Event()
        threading.Thread(target=self.keep, daemon=True).start()

    def keep(self) -> None:
        while not self.is_done.wait(LEASE_MS / 3000):
            status, _ = ask(f"/heartbeat/{self.task}", {"lease": self.token})
            if status in (404, 409):
                self.is_lost = True
                return

    def check(self) -> None:
        """Raises LeaseLost if the work is in vain."""
        if self.is_lost:
            raise LeaseLost(self.task)


def ask(path: str, body: dict, timeout: float = 5) -> tuple[int, Any]:
    """Asks the members in turn until one answers. Gives the status and the answer."""
    headers = {"Content-Type": "application/json"}
    if TOKEN:
        headers["Authorization"] = f"Bearer {TOKEN}"
    tries = 0
    while True:
        request = urllib.request.Request(MEMBERS[0] + path, json.dumps(body).encode(), headers)
        try:
            with urllib.request.urlopen(request, timeout=timeout) as answer:
                return answer.status, json.loads(answer.read() or "null")
        except urllib.error.HTTPError as error:
            if error.code < 500:
                return error.code, json.loads(error.read() or "null")
            reason = f"status {error.code}"
        except (OSError, http.client.HTTPException) as error:
            reason = str(error)
        tries += 1
        if tries == TRIES_SILENT:
            print(f"{WORKER_ID}: no member answers, trying on: {reason}", flush=True)
        # Each of these requests can be repeated: the lease says which attempt it is about.
        MEMBERS.append(MEMBERS.pop(0))
        time.sleep(0.2)


def do(task: dict) -> None:
    """Works on a task, and says how that ended."""
    lease = Lease(task)
    try:
        result = work(task, lease)
        # What is no JSON counts as a failure of the task, too.
        json.dumps(result)
        end, said = "complete", {"result": result}
    except LeaseLost:
        print(f"{WORKER_ID}: {task['id']} went to somebody else", flush=True)
        return
    except Exception as error:
        end, said = "fail", {"error": repr(error)}
    finally:
        lease.is_done.set()
    status, answer = ask(f"/{end}/{task['id']}", {"lease": lease.token, **said})
    outcome = answer["status"] if status == 200 else answer["error"]
    if outcome == "pending":
        outcome = f"will be tried again: {said['error']}"
    elif outcome == "failed":
        outcome = f"has failed: {said['error']}"
    print(f"{WORKER_ID}: {task['id']} {outcome}", flush=True)


def main() -> None:
    is_over = threading.Event()
    # The task at hand is finished first. Whoever waits for one has nothing to finish.
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: is_over.set() if is_busy else os._exit(0))
    is_busy = False
    while not is_over.is_set():
        wanted = {"workerId": WORKER_ID, "leaseMs": LEASE_MS, "waitMs": WAIT_MS}
        status, task = ask("/dequeue", wanted, timeout=WAIT_MS / 1000 + 5)
        if status == 200:
            is_busy = True
            do(task)
            is_busy = False
        elif status != 204:
            raise SystemExit(f"{WORKER_ID}: {task['error']}")


if __name__ == "__main__":
    main()
