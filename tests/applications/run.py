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
import subprocess
import sys
import tempfile
import threading
import time
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.checks import Failure, until
from harness.cluster import Cluster
from harness.ports import HOST, free_port
from harness.processes import init_script, kill_group, log_tails, running
from harness.resp import Connection, ErrorReply


@dataclass(frozen=True)
class Application:
    command: list
    kills: int = 1


HERE = Path(__file__).resolve().parent
APPLICATIONS = {
    "bullmq": Application(["node", HERE / "bullmq-app.js"], kills=5),
    "bullmq-followers": Application(["node", HERE / "bullmq-app.js"]),
    "bullmq-trim": Application(["node", HERE / "bullmq-trim-app.js"]),
    "celery": Application([sys.executable, HERE / "celery_app.py"]),
    "django": Application([sys.executable, HERE / "django_app.py"]),
    "flask-limiter": Application([sys.executable, HERE / "flask_limiter_app.py"]),
    "redlock": Application(["node", HERE / "redlock-app.js"]),
    "rq": Application([sys.executable, HERE / "rq_app.py"], kills=5),
    "socket.io": Application(["node", HERE / "socket-io-app.js"]),
}
ELECTION_TIMEOUT_S = 60
# bullmq-trim takes three minutes on two 2 GHz cores, and much longer if they are busy.
APPLICATION_TIMEOUT_S = 900


def info(port):
    """Returns the fields of INFO, or no fields if the server does not respond."""
    with suppress(OSError, ErrorReply), closing(Connection(port, 5)) as server:
        return dict(line.split(":", 1) for line in server.call("INFO").splitlines() if ":" in line)
    return {}


class RaftKv:
    def __init__(self, stack, directory, squall, restarts):
        self.cluster = stack.enter_context(
            Cluster(squall, "raft-kv", directory, ["n1", "n2", "n3"])
        )
        self.cluster.start_all()
        self.restarts, self.leader = restarts, self.await_leader("a leader")
        self.client_ports = [
            it.client_port for it in self.cluster.running() if restarts or it is not self.leader
        ]

    def await_leader(self, goal):
        return until(goal, self.agreed_leader, seconds=ELECTION_TIMEOUT_S)

    def agreed_leader(self):
        members = {member.name: member for member in self.cluster.running()}
        leaders = {info(member.client_port).get("raft_leader") for member in members.values()}
        return members.get(leaders.pop()) if len(leaders) == 1 else None

    def fail_over(self):
        leader = self.await_leader("a leader")
        if leader is not self.leader and not self.restarts:
            raise RuntimeError("the leader changed before the kill")
        began = time.monotonic()
        leader.kill()
        successor = self.await_leader("a new leader")
        elapsed = time.monotonic() - began
        print(f"  killed {leader.name}; {successor.name} was the leader after {elapsed:.2f} s")
        if self.restarts:
            self.cluster.start(leader)
            self.await_leader(f"{leader.name} to rejoin")


class Redis:
    def __init__(self, stack, directory):
        directory.mkdir()
        port = free_port()
        command = ["redis-server", "--bind", HOST, "--port", port, "--dir", directory, "--save", ""]
        stack.enter_context(running(*command, log=directory / "redis.log", start_new_session=True))
        until("redis-server", lambda: info(port), seconds=ELECTION_TIMEOUT_S)
        self.client_ports = [port, port]

    def fail_over(self):
        """Does nothing, because a single server has no successor."""


def supervise(stack, application, servers):
    command = [*application.command, *servers.client_ports]
    env = {**os.environ, "PYTHONDONTWRITEBYTECODE": "1", "KILLS": str(application.kills)}
    streams = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": None, "text": True}
    program = stack.enter_context(running(*command, env=env, start_new_session=True, **streams))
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
                servers = RaftKv(stack, directory / name, squall, restarts=application.kills > 1)
            else:
                servers = Redis(stack, directory / name)
            supervise(stack, application, servers)
        except (Failure, OSError, RuntimeError) as error:
            print(log_tails(directory))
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
    init_script()
    failed = [name for name in args.names or APPLICATIONS if not run(name, args.bin)]
    sys.exit(f"failed: {', '.join(failed)}" if failed else 0)


if __name__ == "__main__":
    main()
