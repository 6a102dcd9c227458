"""Tests ray_sweep.py on two local Ray nodes. Run it with test.sh."""

from __future__ import annotations

import fcntl
import io
import json
import os
import shutil
import signal
import socket
import struct
import subprocess
import sys
import tarfile
import tempfile
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple, TypeVar

from ray.cluster_utils import Cluster
from ray_sweep import pack, unpack

T = TypeVar("T")
# The lines of `--json` output.
Report = list[dict[str, Any]]

DRIVER = Path(__file__).resolve().with_name("ray_sweep.py")
# Limit for every wait, in seconds.
TIMEOUT = 120
# From <linux/sockios.h> and <net/if.h>.
SIOCGIFFLAGS = 0x8913
IFF_UP = 0x1

SEEDS, SHARDS = 48, 8
# Without this rule, the node serves stale reads in about a third of the seeds.
SWEEP = (
    f"lin-kv --nemesis partition --time-limit 10 --seeds 0..{SEEDS} --no-shrink -- --without ask"
)

# Stands in for squall, to record every attempt independently of the driver.
RECORDER = """#!/bin/sh
[ "$1" = test ] && echo "$$ $PPID $*" >>"$(dirname "$0")/attempts"
while [ -e "$(dirname "$0")/hold" ]; do sleep 0.05; done
exec squall "$@"
"""


class Attempt(NamedTuple):
    pid: int
    worker: int
    shard: str


class Driver:
    """A running ray_sweep.py, whose files are all in one directory."""

    def __init__(self, cluster: Cluster, home: Path, arguments: str) -> None:
        home.mkdir(exist_ok=True)
        self.home, self.out = home, home / "out"
        recorder = home / "recorder"
        recorder.write_text(RECORDER)
        recorder.chmod(0o755)
        (home / "attempts").touch()
        flags = ["--address", cluster.address, "--squall", str(recorder), "--out", "out", "--json"]
        command = [sys.executable, str(DRIVER), *flags, *arguments.split()]
        self.process = subprocess.Popen(command, cwd=home, stdout=subprocess.PIPE, text=True)

    def attempts(self) -> list[Attempt]:
        lines = map(str.split, (self.home / "attempts").read_text().splitlines())
        return [Attempt(int(w[0]), int(w[1]), w[w.index("--shard") + 1]) for w in lines]

    def finish(self, code: int) -> Report:
        """Checks the exit code, and returns the lines of the report."""
        report, _ = self.process.communicate(timeout=TIMEOUT)
        assert self.process.returncode == code, f"exit code {self.process.returncode}: {report}"
        return [json.loads(line) for line in report.splitlines()]


def main() -> None:
    if others := [name for name in interfaces_up() if name != "lo"]:
        sys.exit(f"refusing to start Ray while {', '.join(others)} is up; run test.sh instead")
    started = time.monotonic()
    with tempfile.TemporaryDirectory() as scratch:
        root = Path(scratch)
        test_store_survives_packing(root / "packed")
        test_unsafe_archives_are_rejected(root / "unsafe")
        cluster = Cluster()
        try:
            options = {"num_cpus": 1, "object_store_memory": 10**8, "node_ip_address": "127.0.0.1"}
            # By default, Ray takes about 15 s to declare a node dead. The delay keeps it from doing
            # so to a node that is still starting on a busy machine.
            config = {"health_check_period_ms": 200, "health_check_initial_delay_ms": 20_000}
            head = cluster.add_node(include_dashboard=False, _system_config=config, **options)
            second = cluster.add_node(**options)
            test_lost_node(cluster, second, root / "lost")
            test_usage_error_is_not_retried(cluster, root / "usage")
            test_squall_dies_with_its_task(cluster, root / "killed")
            test_hunt(cluster, root / "hunt")
            report = test_program(cluster, root / "program")
        finally:
            cluster.shutdown()
        # The workers' copy of the program would not exist on the driver's machine.
        shutil.rmtree(head.get_session_dir_path())
        assert_replays(root / "program", report)
        print("ok: the program's returned run replays")
    print(f"all tests passed in {time.monotonic() - started:.0f} s")


def test_store_survives_packing(home: Path) -> None:
    store, copy = home / "store", home / "shards/0"
    (store / "echo/run/empty").mkdir(parents=True)
    (store / "latest").symlink_to("echo/run")
    modes = {"echo/run/plan.json": 0o644, "echo/run/node..py": 0o4755}
    for name, mode in modes.items():
        (store / name).write_text(name)
        (store / name).chmod(mode)
        os.utime(store / name, (1000, 1000))

    unpack(pack(store), copy)
    found = {str(path.relative_to(copy)) for path in copy.rglob("*")}
    assert found == {"echo", "echo/run", "echo/run/empty", *modes}, found
    for name, mode in modes.items():
        status = (copy / name).stat()
        assert (copy / name).read_text() == name
        assert (status.st_mode & 0o7100, status.st_mtime) == (mode & 0o100, 1000), status
    print("ok: a store survives packing, without its links and special permissions")


def test_unsafe_archives_are_rejected(home: Path) -> None:
    outside = home / "outside"
    outside.mkdir(parents=True)
    (outside / "file").write_text("intact")
    # The name, type and link target of each entry.
    archives = [
        [("../outside/file", tarfile.REGTYPE, "")],
        [("run/../../outside/new", tarfile.REGTYPE, "")],
        [("../outside/new", tarfile.DIRTYPE, "")],
        [(f"{outside}/new", tarfile.REGTYPE, "")],
        [(f"/{outside}/new", tarfile.REGTYPE, "")],
        [("link", tarfile.SYMTYPE, "../outside"), ("link/new", tarfile.REGTYPE, "")],
        [("link", tarfile.LNKTYPE, f"{outside}/file"), ("link", tarfile.REGTYPE, "")],
        [("link", tarfile.SYMTYPE, ".")],
        [("device", tarfile.CHRTYPE, "")],
        [("device", tarfile.BLKTYPE, "")],
        [("pipe", tarfile.FIFOTYPE, "")],
    ]
    for index, entries in enumerate(archives):
        buffer, directory = io.BytesIO(), home / str(index)
        with tarfile.open(fileobj=buffer, mode="w:gz") as archive:
            for name, kind, target in entries:
                entry = tarfile.TarInfo(name)
                entry.type, entry.linkname = kind, target
                archive.addfile(entry, io.BytesIO())
        try:
            unpack(buffer.getvalue(), directory)
        except tarfile.TarError as error:
            assert repr(entries[0][0]) in str(error), error
        else:
            raise AssertionError(f"{entries} was accepted")
        assert not any(directory.iterdir()), entries
        assert [path.read_text() for path in outside.iterdir()] == ["intact"], entries
    print("ok: escaping paths, links and devices are rejected")


def test_lost_node(cluster: Cluster, node: Any, home: Path) -> None:
    # Without this, the first node can finish every shard before the second one starts a worker.
    home.mkdir()
    (home / "hold").touch()
    driver = Driver(cluster, home, f"--shards {SHARDS} -- {SWEEP}")
    whole = squall("test", "--store", str(home / "whole"), "--jobs", "1", *SWEEP.split())

    def freeze_attempt() -> Attempt | None:
        """Stops a squall process on the node, so that it cannot finish before the node dies."""
        assert driver.process.poll() is None, "the sweep ended before the node was killed"
        for attempt in driver.attempts():
            if is_alive(attempt.pid) and parent(attempt.worker) == raylet(node):
                try:
                    os.kill(attempt.pid, signal.SIGSTOP)
                except ProcessLookupError:
                    continue
                if has_stopped(attempt.pid):
                    return attempt
        return None

    lost = wait_for("a shard to run on the second node", freeze_attempt)
    (home / "hold").unlink()
    wait_for("another shard to finish", lambda: any(driver.out.glob("shards/*/*/*/shard.jsonl")))
    cluster.remove_node(node, allow_graceful=False)
    wait_for("squall to die with its node", lambda: not is_alive(lost.pid))
    report = driver.finish(1)

    counts = Counter(attempt.shard for attempt in driver.attempts())
    assert counts[lost.shard] == 2, counts
    expected, merged = verdict(whole), report[-1]
    lines = (home / merged["paths"]["sweep"]).read_bytes()
    assert lines == Path(expected["paths"]["sweep"]).read_bytes()
    assert [int(json.loads(line)["seed"], 16) for line in lines.splitlines()] == list(range(SEEDS))
    assert 0 < merged["schedules"]["broken"] < SEEDS
    assert_replays(home, report)
    retried = sum(counts.values()) - SHARDS
    print(f"ok: {SEEDS} seeds in {SHARDS} shards were each counted once; retried tasks: {retried}")


def test_usage_error_is_not_retried(cluster: Cluster, home: Path) -> None:
    driver = Driver(cluster, home, "--shards 1 -- echo --seeds 0..2 --nemesis no-such-fault")
    assert driver.finish(64) == []
    assert len(driver.attempts()) == 1
    print("ok: a usage error is not retried")


def test_squall_dies_with_its_task(cluster: Cluster, home: Path) -> None:
    driver = Driver(cluster, home, "--shards 1 -- echo --seeds 0..1000000000")
    [first] = wait_for("the first attempt", driver.attempts)
    os.kill(first.pid, signal.SIGKILL)
    [second] = wait_for("a retry after squall was killed", lambda: driver.attempts()[1:])

    # Stop the raylet, so that Ray's own cleanup cannot hide a leak.
    os.kill(raylet(cluster.head_node), signal.SIGSTOP)
    try:
        os.kill(second.worker, signal.SIGKILL)
        wait_for("squall to die with its worker", lambda: not is_alive(second.pid))
    finally:
        os.kill(raylet(cluster.head_node), signal.SIGCONT)
    [third] = wait_for("a retry after the worker was killed", lambda: driver.attempts()[2:])

    driver.process.kill()
    driver.finish(-signal.SIGKILL)
    wait_for("squall to die with the driver", lambda: not is_alive(third.pid))
    print("ok: squall does not outlive its worker or the driver")


def test_hunt(cluster: Cluster, home: Path) -> None:
    hunt = "consensus --impl synod --runs 60 -- --without adopt"
    report = Driver(cluster, home, f"--shards 3 --hunt -- {hunt}").finish(1)
    whole = verdict(squall("hunt", "--store", str(home / "whole"), *hunt.split()))
    assert report[-1]["schedules"] == whole["schedules"], (report, whole)
    print("ok: a sharded hunt equals the whole one")


def test_program(cluster: Cluster, home: Path) -> Report:
    """Sweeps the broadcast starter, which fails in a cluster. Returns the report."""
    command = ["squall", "new", "python", "broadcast", "--dir", str(home)]
    subprocess.run(command, stdout=subprocess.DEVNULL, check=True)
    sweep = "broadcast --bin ./node.py --node-count 2 --time-limit 2 --seeds 0..2 --no-shrink"
    report = Driver(cluster, home, f"--shards 2 --working-dir . -- {sweep}").finish(1)
    run = home / report[-1]["runs"][0]
    assert str(home) not in (run / "plan.json").read_text(), "the workers did not use a copy"
    print("ok: a program reaches the workers")
    return report


def assert_replays(home: Path, report: Report) -> None:
    """Checks that the first saved run fails again, with the trace hash that its worker recorded."""
    failure = next(line for line in report if line["type"] == "counterexample")
    rows = map(json.loads, (home / report[-1]["paths"]["sweep"]).read_text().splitlines())
    [row] = [row for row in rows if row["seed"] == failure["seed"]]
    replay = verdict(squall("replay", str(home / failure["run"]), "--store", str(home / "replay")))
    assert (replay["exit"], replay["hash"]) == (1, row["hash"]), replay


def squall(verb: str, *arguments: str) -> subprocess.Popen[str]:
    command = ["squall", verb, "--json", *arguments]
    return subprocess.Popen(command, stdout=subprocess.PIPE, text=True)


def verdict(process: subprocess.Popen[str]) -> dict[str, Any]:
    return json.loads(process.communicate(timeout=TIMEOUT)[0].splitlines()[-1])


def wait_for(event: str, probe: Callable[[], T | None]) -> T:
    deadline = time.monotonic() + TIMEOUT
    while not (value := probe()):
        assert time.monotonic() < deadline, f"timed out waiting for {event}"
        time.sleep(0.02)
    return value


def raylet(node: Any) -> int:
    return node.all_processes["raylet"][0].process.pid


def stat(pid: int) -> list[str]:
    """Returns a process's state and its parent's id. A missing process has the state X."""
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[:2]
    except OSError:
        return ["X", "0"]


def parent(pid: int) -> int:
    return int(stat(pid)[1])


def is_alive(pid: int) -> bool:
    return stat(pid)[0] not in "XZ"


def has_stopped(pid: int) -> bool:
    """Waits for SIGSTOP to take effect. Returns false if the process exited first."""
    wait_for("squall to stop", lambda: stat(pid)[0] in "TXZ")
    return is_alive(pid)


def interfaces_up() -> list[str]:
    # /sys/class/net would show the namespace in which /sys was mounted.
    def flags(name: str) -> int:
        with socket.socket() as probe:
            reply = fcntl.ioctl(probe, SIOCGIFFLAGS, struct.pack("40s", name.encode()))
        return struct.unpack_from("H", reply, 16)[0]

    return [name for _, name in socket.if_nameindex() if flags(name) & IFF_UP]


if __name__ == "__main__":
    main()
