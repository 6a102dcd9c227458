"""Runs unmodified Redis applications on a three-member raft-kv, each through leader kills.

Install the packages outside the repository, then run all applications or the named ones:

    pip install --target /tmp/apps/python -r tests/applications/requirements.txt
    mkdir -p /tmp/apps && cp tests/applications/package.json /tmp/apps && \\
        npm install --prefix /tmp/apps --no-package-lock
    export PYTHONPATH=/tmp/apps/python NODE_PATH=/tmp/apps/node_modules
    python3 tests/applications/run.py --bin SQUALL [NAME...]

With --redis in place of --bin, the same programs run against redis-server, which is not killed.

Each program gets a new cluster, and the ports of its two followers as arguments. It prints the line
"kill" when it is under load, and keeps working until a line on its standard input announces the new
leader. Its other output is passed through, and its exit status is the result.

The job queues go through several kills, so the killed member is restarted each time. They get the
ports of all three members, and so also lose connections. JOBS in the environment sets their size.
"""

import argparse
import os
import random
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class Application:
    command: list
    kills: int = 1


HERE = Path(__file__).resolve().parent
APPLICATIONS = {
    "bullmq": Application(["node", HERE / "bullmq-app.js"], kills=5),
    "celery": Application([sys.executable, HERE / "celery_app.py"]),
    "django": Application([sys.executable, HERE / "django_app.py"]),
    "flask-limiter": Application([sys.executable, HERE / "flask_limiter_app.py"]),
    "redlock": Application(["node", HERE / "redlock-app.js"]),
    "rq": Application([sys.executable, HERE / "rq_app.py"], kills=5),
    "socket.io": Application(["node", HERE / "socket-io-app.js"]),
}
ELECTION_TIMEOUT_S = 60
APPLICATION_TIMEOUT_S = 300
LOG_LINES = 20


def free_ports(count):
    """Returns ports below the ephemeral range, which no outgoing connection can take."""
    ports = []
    for port in random.sample(range(20_000, 32_768), 1000):
        with socket.socket() as probe, suppress(OSError):
            probe.bind(("127.0.0.1", port))
            ports.append(port)
        if len(ports) == count:
            return ports
    raise OSError("no free ports")


def until(description, condition):
    deadline = time.monotonic() + ELECTION_TIMEOUT_S
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise TimeoutError(f"timed out waiting for {description}")
        time.sleep(0.02)
    return result


def info(port):
    """Returns the fields of INFO, or no fields if the server does not respond."""
    with suppress(OSError, ValueError), socket.create_connection(("127.0.0.1", port), 5) as server:
        server.sendall(b"*1\r\n$4\r\nINFO\r\n")
        with server.makefile("rb") as reply:
            lines = reply.read(int(reply.readline()[1:])).decode().splitlines()
        return dict(line.split(":", 1) for line in lines if ":" in line)
    return {}


def kill_group(process):
    with suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)


def start(stack, command, **options):
    """Starts a process in its own group, so that its children are stopped with it."""
    process = stack.enter_context(subprocess.Popen(command, start_new_session=True, **options))
    stack.callback(kill_group, process)
    return process


def start_server(stack, command, log_path):
    with log_path.open("a") as log:
        return start(stack, command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)


class Cluster:
    def __init__(self, stack, directory, squall, restarts):
        self.stack, self.directory, self.squall, self.restarts = stack, directory, squall, restarts
        names, ports = ["n1", "n2", "n3"], free_ports(6)
        self.members = ",".join(f"{name}=127.0.0.1:{port}" for name, port in zip(names, ports[3:]))
        self.ports, self.processes = {}, {}
        for name, port in zip(names, ports):
            self.start_member(name, port)
        self.leader = until("a leader", self.agreed_leader)
        self.client_ports = [
            port for name, port in self.ports.items() if restarts or name != self.leader
        ]

    def start_member(self, name, port):
        command = [self.squall, "run", "raft-kv", "--me", name, "--members", self.members]
        command += ["--listen", f"127.0.0.1:{port}", "--data", self.directory / name]
        self.processes[name] = start_server(self.stack, command, self.directory / f"{name}.log")
        self.ports[name] = port

    def agreed_leader(self):
        leaders = {info(port).get("raft_leader") for port in self.ports.values()}
        return leaders.pop() if len(leaders) == 1 and leaders <= self.ports.keys() else None

    def fail_over(self):
        leader = until("a leader", self.agreed_leader)
        if leader != self.leader and not self.restarts:
            raise RuntimeError("the leader changed before the kill")
        began = time.monotonic()
        self.processes[leader].kill()
        self.processes[leader].wait()
        port = self.ports.pop(leader)
        successor = until("a new leader", self.agreed_leader)
        elapsed = time.monotonic() - began
        print(f"  killed {leader}; {successor} was the leader after {elapsed:.2f} s")
        if self.restarts:
            self.start_member(leader, port)
            until(f"{leader} to rejoin", self.agreed_leader)


class Redis:
    def __init__(self, stack, directory):
        [port] = free_ports(1)
        command = ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--dir", directory]
        start_server(stack, [*command, "--save", ""], directory / "redis.log")
        until("redis-server", lambda: info(port))
        self.client_ports = [port, port]

    def fail_over(self):
        """Does nothing, because a single server has no successor."""


def supervise(stack, application, servers):
    program = start(
        stack,
        [*application.command, *map(str, servers.client_ports)],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
        env={**os.environ, "PYTHONDONTWRITEBYTECODE": "1", "KILLS": str(application.kills)},
    )
    watchdog = threading.Timer(APPLICATION_TIMEOUT_S, kill_group, [program])
    watchdog.start()
    stack.callback(watchdog.cancel)
    kills = 0
    for line in program.stdout:
        if line == "kill\n":
            servers.fail_over()
            kills += 1
            os.write(program.stdin.fileno(), b"elected\n")
        else:
            print(f"  {line}", end="")
    if program.wait() != 0:
        raise RuntimeError(f"the program exited with status {program.returncode}")
    if kills != application.kills:
        raise RuntimeError(f"the program requested {kills} kills, not {application.kills}")


def run(name, squall):
    print(name)
    application = APPLICATIONS[name]
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="squall-apps-")))
        try:
            if squall:
                servers = Cluster(stack, directory, squall, restarts=application.kills > 1)
            else:
                servers = Redis(stack, directory)
            supervise(stack, application, servers)
        except (OSError, RuntimeError) as error:
            for log in sorted(directory.glob("*.log")):
                for line in log.read_text().splitlines()[-LOG_LINES:]:
                    print(f"  {log.stem}: {line}")
            print(f"  FAILED: {error}")
            return False
    print("  ok")
    return True


def main():
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    server = parser.add_mutually_exclusive_group(required=True)
    server.add_argument("--bin", metavar="SQUALL", help="the squall binary to test")
    server.add_argument("--redis", action="store_true", help="use redis-server as a control")
    parser.add_argument("names", nargs="*", metavar="NAME", help=", ".join(APPLICATIONS))
    args = parser.parse_args()
    for name in args.names:
        if name not in APPLICATIONS:
            parser.error(f"unknown application {name}; choose from {', '.join(APPLICATIONS)}")
    # The default action would skip the cleanup and leave the servers running.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    sys.stdout.reconfigure(line_buffering=True)
    failed = [name for name in args.names or APPLICATIONS if not run(name, args.bin)]
    sys.exit(f"failed: {', '.join(failed)}" if failed else 0)


if __name__ == "__main__":
    main()
