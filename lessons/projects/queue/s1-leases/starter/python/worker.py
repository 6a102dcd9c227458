"""A worker: takes one task at a time from the queue, runs it and reports the outcome."""

import asyncio
import contextlib
import os
import random
from typing import Any

from client import Unavailable, post
from retry import retry, sleep_ms

WORKER_ID = os.environ.get("WORKER_ID", "worker-1")
TASK_TYPES = os.environ.get("TASK_TYPES", "email,image,report").split(",")

LEASE_MS = 3_000
WAIT_MS = 10_000
TIMEOUT_MS = 2_000


async def work(task: dict[str, Any]) -> Any:
    """Simulates a slow and unreliable job. Put real work here."""
    payload = task["payload"] if isinstance(task["payload"], dict) else {}
    await sleep_ms(payload.get("ms", random.uniform(1000, 3000)))
    if random.random() < payload.get("failureRate", 0.2):
        raise RuntimeError("simulated failure")
    results = {
        "email": {"sent": True, "to": payload.get("to")},
        "image": {"processed": True, "url": payload.get("url")},
        "report": {"generated": True, "format": "pdf"},
    }
    return results.get(task["type"], {"result": "processed"})


async def send_heartbeats(task_id: str, token: int) -> None:
    while True:
        # With three heartbeats per lease, one can be lost without consequences.
        await sleep_ms(LEASE_MS / 3)
        with contextlib.suppress(Unavailable):
            await post(f"/heartbeat/{task_id}", {"lease": token}, LEASE_MS // 3)


async def process(task: dict[str, Any]) -> None:
    task_id, token = task["id"], task["lease"]["token"]
    log(f"{task_id} started with token {token}")
    heartbeats = asyncio.create_task(send_heartbeats(task_id, token))
    try:
        route, report = "complete", {"lease": token, "result": await work(task)}
    except Exception as error:  # noqa: BLE001 (no task may crash the worker)
        route, report = "fail", {"lease": token, "error": str(error)}
    try:
        status, body = await retry(lambda: post(f"/{route}/{task_id}", report, TIMEOUT_MS))
    finally:
        heartbeats.cancel()
    log(f"{task_id} is {body['status']}" if status == 200 else f"{task_id}: {body['error']}")


async def main() -> None:
    request = {"workerId": WORKER_ID, "types": TASK_TYPES, "leaseMs": LEASE_MS, "waitMs": WAIT_MS}
    log("waiting for tasks")
    while True:
        try:
            status, body = await retry(lambda: post("/dequeue", request, WAIT_MS + TIMEOUT_MS))
            if status == 200:
                await process(body)
            elif status != 204:
                raise SystemExit(f"the queue rejected a dequeue: {body['error']}")
        except Unavailable as error:
            log(f"the queue is unavailable: {error}")
            await sleep_ms(1000)


def log(message: str) -> None:
    print(f"{WORKER_ID}: {message}", flush=True)


if __name__ == "__main__":
    with contextlib.suppress(KeyboardInterrupt):
        asyncio.run(main())
