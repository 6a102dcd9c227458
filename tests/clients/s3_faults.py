"""Kills, wipes and corrupts three real members of `squall run files` while boto3 uses them.

Usage: s3_faults.py SQUALL COUNT. There are COUNT kills and COUNT corrupted shards. It fails if an
acknowledged file is lost, a byte is wrong, redundancy does not return, or a shard is left over.
"""

import json
import random
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import boto3
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

SQUALL, COUNT = sys.argv[1], int(sys.argv[2])
MEMBERS = range(3)
SMALL, EXTENT = 128 << 10, 2 << 20
FAILURES = (BotoCoreError, ClientError)
RANDOM = random.Random(1)


def free_ports(count):
    """Returns ports below the ephemeral range, which no connection takes during a restart."""
    for port in random.sample(range(30_000, 32_768), 1000):
        with socket.socket() as probe:
            if count and probe.connect_ex(("127.0.0.1", port)):
                count -= 1
                yield port


def until(what, condition):
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline, what
        time.sleep(0.02)


def content(key):
    draw = random.Random(key)
    return draw.randbytes(draw.choice([1, 4096, 4096, 200_000, 200_000, 200_000, EXTENT + 9]))


def shard_count(size):
    extents = [min(EXTENT, size - start) for start in range(0, size, EXTENT)]
    return sum(2 if extent < SMALL else 3 for extent in extents)


class Cluster:
    def __init__(self, data):
        self.data, self.ports, self.processes = data, list(free_ports(6)), {}
        config = Config(retries={"total_max_attempts": 1}, read_timeout=60)
        keys = {"aws_access_key_id": "squall", "aws_secret_access_key": "squall-secret"}
        self.clients = [
            boto3.client("s3", "us-east-1", endpoint_url=self.url(at), config=config, **keys)
            for at in MEMBERS
        ]

    def url(self, at):
        return f"http://127.0.0.1:{self.ports[at]}"

    def start(self, at, *flags):
        members = ",".join(f"n{it}=127.0.0.1:{self.ports[3 + it]}" for it in MEMBERS)
        command = [SQUALL, "run", "files", f"--me=n{at}", f"--members={members}", "--with-parent"]
        command += [f"--listen=127.0.0.1:{self.ports[at]}", f"--data={self.data}/n{at}", *flags]
        streams = {"stdin": subprocess.PIPE, "stderr": subprocess.DEVNULL}
        self.processes[at] = subprocess.Popen(command, **streams)

    def kill(self, at):
        self.processes[at].kill()
        self.processes[at].wait()

    def admin(self, at, method, route):
        request = urllib.request.Request(f"{self.url(at)}/_squall/{route}", method=method)
        return json.load(urllib.request.urlopen(request))

    def serves(self, at):
        try:
            return self.clients[at].list_buckets()
        except FAILURES:
            return False

    def read(self, at, key):
        return self.clients[at].get_object(Bucket="test", Key=key)["Body"].read()

    def sizes(self):
        pages = self.clients[0].get_paginator("list_objects_v2").paginate(Bucket="test")
        return {file["Key"]: file["Size"] for file in pages.search("Contents[]")}

    def shards(self):
        """Returns the shards' files by extent."""
        extents = defaultdict(list)
        for path in sorted(self.data.glob("**/shards/??/*")):
            extents[tuple(path.name.split("-")[:4])].append(path)
        return extents

    def scrub(self):
        """Waits for a pass of every member that began after this call."""
        passes = [self.admin(at, "POST", "scrub")["passes"] for at in MEMBERS]
        for at in MEMBERS:
            until("a pass", lambda at=at: self.admin(at, "GET", "status")["passes"] > passes[at])

    def await_exact_redundancy(self):
        expected = sum(map(shard_count, self.sizes().values()))

        def is_exact():
            self.scrub()
            is_whole = all(self.admin(at, "GET", "status")["degraded"] == 0 for at in MEMBERS)
            return is_whole and sum(map(len, self.shards().values())) == expected

        until("full redundancy and no orphans", is_exact)


class Load:
    """Writes, reads and deletes files on random members."""

    def __init__(self, cluster, name):
        self.cluster, self.name, self.draw = cluster, name, random.Random(name)
        self.stored, self.deleted, self.writes = [], [], 0

    def run(self, stop):
        number = 0
        while not stop.is_set():
            number += 1
            try:
                self.step(self.draw.choice(MEMBERS), f"{self.name}/{number}")
            except FAILURES as error:
                code = getattr(error, "response", None) or {}
                assert code.get("Error", {}).get("Code") != "NoSuchKey", "a file was lost"
                stop.wait(0.02)

    def step(self, at, key):
        s3 = self.cluster.clients[at]
        s3.put_object(Bucket="test", Key=key, Body=content(key))
        self.stored.append(key)
        self.writes += 1
        old = self.draw.choice(self.stored)
        assert self.cluster.read(self.draw.choice(MEMBERS), old) == content(old)
        if self.draw.random() < 0.5:
            self.stored.remove(old)
            s3.delete_object(Bucket="test", Key=old)
            self.deleted.append(old)


def flip(path):
    data = bytearray(path.read_bytes())
    data[RANDOM.randrange(len(data))] ^= 1 << RANDOM.randrange(8)
    path.write_bytes(data)


def under_load(cluster, loads):
    """Kills members, all at once in every fifth round, and then wipes one."""

    def await_writes():
        before = sum(load.writes for load in loads)
        until("writes", lambda: sum(load.writes for load in loads) > before + 10)

    for kill in range(COUNT):
        await_writes()
        victims = MEMBERS if kill % 5 == 4 else [RANDOM.choice(MEMBERS)]
        for at in victims:
            cluster.kill(at)
        if len(victims) == 1:
            await_writes()
        for at in victims:
            cluster.start(at)
        until("a restart", lambda: all(map(cluster.serves, MEMBERS)))
    cluster.kill(1)
    shutil.rmtree(cluster.data / "n1")
    cluster.start(1, "--recover=n1")
    until("recovery", lambda: cluster.serves(1))
    await_writes()


def verify(cluster, loads):
    keys = cluster.sizes()
    assert all(key in keys for load in loads for key in load.stored), "a file was lost"
    assert not any(key in keys for load in loads for key in load.deleted), "a file came back"
    assert all(cluster.read(RANDOM.choice(MEMBERS), key) == content(key) for key in keys)


def corrupt_within_the_parity(cluster, loads):
    victims = [RANDOM.choice(it) for it in RANDOM.sample(list(cluster.shards().values()), COUNT)]
    intact = [path.read_bytes() for path in victims]
    for path in victims:
        flip(path)
    verify(cluster, loads)
    until("repair", lambda: cluster.scrub() or [path.read_bytes() for path in victims] == intact)


def corrupt_while_a_member_is_down(cluster):
    """The scrub cannot rebuild the shard, so its member must remember it, even after a restart."""
    before = set(cluster.shards())
    cluster.clients[0].put_object(Bucket="test", Key="fragile", Body=bytes(200_000))
    cluster.await_exact_redundancy()
    (victim,) = [paths[0] for extent, paths in cluster.shards().items() if extent not in before]
    intact = victim.read_bytes()
    cluster.kill(2)
    flip(victim)
    cluster.admin(0, "POST", "scrub")
    until("the scrub", lambda: list(cluster.data.glob("n0/**/corrupt-shards/*")))
    cluster.kill(0)
    cluster.start(0)
    cluster.start(2)
    until("a restart", lambda: all(map(cluster.serves, MEMBERS)))
    until("redundancy", lambda: cluster.admin(1, "GET", "status")["disks_may_fail"] == 1)
    assert victim.read_bytes() == intact


def corrupt_beyond_the_parity(cluster):
    before = set(cluster.shards())
    cluster.clients[0].put_object(Bucket="test", Key="doomed", Body=bytes(200_000))
    (shards,) = [paths for extent, paths in cluster.shards().items() if extent not in before]
    for path in shards[:2]:
        flip(path)
    try:
        cluster.read(0, "doomed")
    except ClientError as error:
        assert "missing or corrupt" in str(error), error
    else:
        raise AssertionError("a file with two corrupt shards was served")


def main(cluster):
    for at in MEMBERS:
        cluster.start(at)
    until("a leader", lambda: all(map(cluster.serves, MEMBERS)))
    cluster.clients[0].create_bucket(Bucket="test")
    loads, stop = [Load(cluster, name) for name in "abc"], threading.Event()
    with ThreadPoolExecutor() as pool:
        runs = [pool.submit(load.run, stop) for load in loads]
        try:
            under_load(cluster, loads)
        finally:
            stop.set()
            for run in runs:
                run.result()
    verify(cluster, loads)
    cluster.await_exact_redundancy()
    corrupt_within_the_parity(cluster, loads)
    corrupt_while_a_member_is_down(cluster)
    corrupt_beyond_the_parity(cluster)
    print(f"{sum(load.writes for load in loads)} acknowledged writes; none was lost")


with tempfile.TemporaryDirectory() as directory:
    members = Cluster(Path(directory))
    try:
        main(members)
    finally:
        for member in members.processes:
            members.kill(member)
