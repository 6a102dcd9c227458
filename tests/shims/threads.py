#!/usr/bin/env python3
"""An ordinary node with a thread per message. README.md lists the values of its argument."""

import datetime
import itertools
import json
import os
import pickle
import queue
import random
import secrets
import socket
import subprocess
import sys
import threading
import time
import uuid
from concurrent.futures import ThreadPoolExecutor, as_completed

MODE = [*sys.argv, ""][1]
lock, output = threading.Lock(), queue.Queue()
pool = ThreadPoolExecutor()
seen, peers, waiting, ids = set(), [], {}, itertools.count(1)
me, counter = "", 0


def send(dest, **body):
    output.put({"src": me, "dest": dest, "body": body})


def write_output():
    while True:
        print(json.dumps(output.get()), flush=True)


def add(delta):
    global counter
    with lock:
        counter += delta
        return counter


def generate():
    if MODE == "race":
        following = add(0) + 1
        add(1)
        return following
    return time.time_ns() if MODE == "timestamps" else add(1)


def noise():
    """Returns everything that differs between two runs in real time."""
    now = pickle.loads(pickle.dumps(datetime.datetime.now(datetime.timezone.utc)))
    assert isinstance(now, datetime.datetime)
    order = [it.result() for it in as_completed([pool.submit(str, it) for it in "xyz"])]
    values = (now, time.monotonic(), random.random(), random.Random().random(), {*"abcd"}, order)
    uuids = (uuid.uuid4(), uuid.uuid1())
    return str((values, *uuids, secrets.token_hex(4), os.getpid()))


def forward(peer, value):
    while True:
        msg_id, acknowledged = next(ids), threading.Event()
        waiting[msg_id] = acknowledged
        send(peer, type="gossip", message=value, msg_id=msg_id, noise=noise())
        if acknowledged.wait(0.3) or MODE == "no-retry":
            return


def misbehave():
    if MODE == "socket":
        socket.create_server(("127.0.0.1", 0)).close()
    elif MODE == "subprocess":
        subprocess.run(["true"], check=True)
    elif MODE == "busy-loop":
        done = []
        threading.Timer(0.001, done.append, [True]).start()
        while not done:
            pass
    elif MODE == "polling":
        end = time.time() + 0.005
        while time.time() < end:
            pass
        timer = threading.Timer(0.005, int)
        timer.start()
        while timer.is_alive():
            time.sleep(0)
    elif MODE == "clock":
        print("wall clock", time.time_ns() // 10**6, file=sys.stderr)
    elif MODE == "ping-pong" and add(1) == 1:
        send(peers[0], type="ping")


def handle(src, body):
    kind, fields = body["type"], {}
    if kind == "echo":
        misbehave()
        fields["echo"] = body["echo"]
    elif kind == "generate":
        fields["id"] = f"{me}-{generate()}"
    elif kind in ("broadcast", "gossip"):
        with lock:
            seen.add(body["message"])
        for peer in peers if kind == "broadcast" else ():
            threading.Thread(target=forward, args=(peer, body["message"]), daemon=True).start()
    elif kind == "read":
        with lock:
            fields["messages"] = list(seen)
    send(src, type=kind + "_ok", in_reply_to=body["msg_id"], **fields)


def parse(id, src, dest, body):
    """Fails on any field that Maelstrom does not send."""
    return id, src, dest, body


threading.Thread(target=write_output, daemon=True).start()
for line in sys.stdin:
    _, source, me, request = parse(**{"id": 0, **json.loads(line)})
    peers += [it for it in request.get("node_ids", ()) if it != me]
    if "in_reply_to" in request:
        waiting[request["in_reply_to"]].set()
    elif request["type"] == "ping":
        send(source, type="ping")
    else:
        threading.Thread(target=handle, args=(source, request)).start()
