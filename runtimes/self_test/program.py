"""The self-test's node and server for Python. README.md describes the modes."""

from __future__ import annotations

import asyncio
import datetime
import json
import os
import queue
import random
import secrets
import shutil
import sys
import threading
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from typing import NoReturn

MODE = sys.argv[1]
# The virtual clock starts on 1 January 2026, and a real one never reads that day again.
VIRTUAL_DAY = datetime.date(2026, 1, 1)
PORT = 8000
marker = ""


def fail(reason: str) -> NoReturn:
    print(f"self-test: {reason}", file=sys.stderr, flush=True)
    os._exit(1)


def check_clocks() -> None:
    days = {
        "time.time": datetime.date.fromtimestamp(time.time()),
        "date.today": datetime.date.today(),
        "datetime.now": datetime.datetime.now(datetime.timezone.utc).date(),
        "time.gmtime": datetime.date(*time.gmtime()[:3]),
    }
    for name, day in days.items():
        if abs((day - VIRTUAL_DAY).days) > 1:
            fail(f"{name} reads the real clock")


def check_waiting() -> None:
    order: queue.Queue[int] = queue.Queue()

    def wait(ms: int) -> None:
        threading.Event().wait(ms / 1000)
        order.put(ms)

    start = time.monotonic()
    with ThreadPoolExecutor(3) as pool:
        list(pool.map(wait, (300, 100, 200)))
    asyncio.run(asyncio.sleep(0.1))
    time.sleep(0.1)
    if [order.get() for _ in range(3)] != [100, 200, 300]:
        fail("threads wake in the wrong order")
    if not 0.5 <= time.monotonic() - start < 0.7:
        fail("waits do not take their virtual time")


def draw() -> str:
    """Two runs must have the same values."""
    return f"{random.random()} {secrets.token_hex(4)} {uuid.uuid4()} {os.getpid()} {time.time_ns()}"


def save(path: str, text: str, is_synced: bool) -> None:
    with open(f"{path}.new", "w") as file:
        file.write(text)
        file.flush()
        if is_synced:
            os.fsync(file.fileno())
    os.replace(f"{path}.new", path)
    if is_synced:
        directory = os.open(os.path.dirname(path), os.O_RDONLY)
        os.fsync(directory)
        os.close(directory)


def check_hooks() -> None:
    data = os.environ["SQUALL_DATA"]
    copies = f"{data}.checkpoints"
    os.mkdir(copies)
    save(f"{data}/file", "contents", True)
    count = len(os.listdir(copies))
    os.rename(copies, f"{data}.checked")
    shutil.rmtree(f"{data}.checked")
    if count < 3:
        fail("opening, writing and renaming a file do not each make a checkpoint")

    inode = os.stat(f"{data}/file").st_ino
    with open(os.environ["SQUALL_SYNC_LOG"]) as log:
        records = log.read().splitlines()
    if f"open {inode} 0" not in records or f"sync {inode} 8" not in records:
        fail("the log of syncs lacks a file")
    print("the hooks work", file=sys.stderr, flush=True)


def check_shim() -> None:
    check_clocks()
    check_waiting()


CHECKS = {"hooks": check_hooks, "shim": check_shim}


def send(src: str, dest: str, body: object) -> None:
    print(json.dumps({"src": src, "dest": dest, "body": body}), flush=True)


def run_node() -> None:
    global marker
    is_checked = False
    for line in sys.stdin:
        message = json.loads(line)
        body = message["body"]
        if body["type"] == "drawn":
            continue

        reply = {"type": f"{body['type']}_ok", "in_reply_to": body["msg_id"]}
        if body["type"] == "echo":
            marker = "marker-" + str(6 * 7)
            reply["echo"] = marker if MODE == "recorder" else body["echo"]

            # squall also sends `init` to a process without the shim, to see what it needs.
            if not is_checked and MODE in CHECKS:
                CHECKS[MODE]()
                send(message["dest"], message["dest"], {"type": "drawn", "values": draw()})
            is_checked = True
        send(message["dest"], message["src"], reply)


async def run_server() -> None:
    path = f"{os.environ['DATA']}/set"
    items: list[int] = []
    if os.path.exists(path) and os.path.getsize(path):
        with open(path) as file:  # noqa: ASYNC230
            items = json.load(file)

    async def respond(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        method, target, *_ = (await reader.read(4096)).decode().split() or ("", "")
        if method == "POST":
            items.append(int(target[1:]))
            save(path, json.dumps(items), MODE == "server")
        body = json.dumps(items)
        head = f"HTTP/1.0 200 OK\r\nContent-Length: {len(body)}\r\nX-Drawn: {draw()}"
        writer.write(f"{head}\r\n\r\n{body}".encode())
        writer.close()

    await (await asyncio.start_server(respond, "0.0.0.0", PORT)).serve_forever()


if MODE.startswith("server"):
    check_clocks()
    asyncio.run(run_server())
else:
    run_node()
