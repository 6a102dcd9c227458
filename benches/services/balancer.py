"""Compares `squall run balancer` with HAProxy's leastconn, under wrk with 64 connections.

Usage: balancer.py SQUALL ROUNDS. Each proxy has one thread on the second core; wrk and three back
ends share the first. The rounds alternate between the proxies. Prints one JSON line.
"""

import json
import re
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from http.client import HTTPResponse
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from harness import await_port, isolate, running

BACKENDS = [9001, 9002, 9003]
PORTS = {"squall": 8001, "peer": 8002}
COLD_CLIENTS = 1000
MILLISECONDS = {"us": 0.001, "ms": 1.0, "s": 1000.0}
Process = subprocess.Popen[bytes]


@contextmanager
def haproxy(core: str, port: int, *lines: str) -> Iterator[Process]:
    timeouts = [f"timeout {name} 60s" for name in ["connect", "client", "server"]]
    common = ["global", "nbthread 1", "maxconn 400", "defaults", "mode http", *timeouts]
    with tempfile.NamedTemporaryFile("w") as config:
        print(*common, "listen main", f"bind 127.0.0.1:{port}", *lines, sep="\n", file=config)
        config.flush()
        with running("taskset", "-c", core, "haproxy", "-f", config.name) as process:
            await_port(port)
            yield process


@contextmanager
def squall(port: int, backends: list[int], *flags: str) -> Iterator[None]:
    to = ",".join(f"127.0.0.1:{backend}" for backend in backends)
    command = [sys.argv[1], "run", "balancer", f"--port={port}", f"--to={to}", "--threads=1"]
    with running("taskset", "-c", "1", *command, *flags):
        await_port(port)
        yield


def wrk(port: int, disturb: Callable[[], None] = lambda: None) -> dict[str, float]:
    command = ["taskset", "-c", "0", "wrk", "-t1", "-c64", "-d3s", "--latency"]
    with subprocess.Popen([*command, f"http://127.0.0.1:{port}/"], stdout=subprocess.PIPE) as load:
        while load.poll() is None:
            time.sleep(0.4)
            disturb()
        report = load.communicate()[0].decode()
    p99, unit = re.findall(r"99%\s+([\d.]+)(\w+)", report)[0]
    errors = " ".join(re.findall(r"(?:Socket errors|3xx responses):(.*)", report))
    return {
        "rate": float(re.findall(r"Requests/sec:\s+([\d.]+)", report)[0]),
        "p99": float(p99) * MILLISECONDS[unit],
        "errors": sum(map(int, re.findall(r"\d+", errors))),
    }


def compare(metric: str, disturb: Callable[[], None] = lambda: None) -> dict[str, float]:
    rounds = [
        {name: wrk(port, disturb)[metric] for name, port in PORTS.items()}
        for _ in range(int(sys.argv[2]))
    ]
    return {name: statistics.median(it[name] for it in rounds) for name in PORTS}


def stall(backend: Process) -> None:
    backend.send_signal(signal.SIGSTOP)
    time.sleep(0.1)
    backend.send_signal(signal.SIGCONT)


def cold_fetches() -> int:
    """Returns the number of origin fetches when many clients ask for a key at once."""
    fetches, all_sent = [], threading.Event()

    class Origin(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            fetches.append(self.path)
            all_sent.wait()
            self.wfile.write(b"HTTP/1.1 200 OK\r\nCache-Control: max-age=60\r\n\r\nvalue")

    origin = ThreadingHTTPServer(("127.0.0.1", 9010), Origin)
    threading.Thread(target=origin.serve_forever, daemon=True).start()
    with squall(8010, [9010], "--cache"):
        clients = [socket.create_connection(("127.0.0.1", 8010)) for _ in range(COLD_CLIENTS)]
        for client in clients:
            client.sendall(b"GET /cold HTTP/1.1\r\nHost: site\r\nConnection: close\r\n\r\n")
        time.sleep(0.5)
        all_sent.set()
        for response in map(HTTPResponse, clients):
            response.begin()
            assert response.read() == b"value"
    return len(fetches)


def main() -> None:
    with ExitStack() as stack:
        reply = "http-request return status 200 content-type text/plain string hello"
        backends = [stack.enter_context(haproxy("0", port, reply)) for port in BACKENDS]
        servers = [f"server b{port} 127.0.0.1:{port} check" for port in BACKENDS]
        options = ["balance leastconn", "option forwardfor", "http-reuse always"]
        stack.enter_context(haproxy("1", PORTS["peer"], *options, *servers))
        stack.enter_context(squall(PORTS["squall"], BACKENDS))
        results = {
            "rate": compare("rate"),
            "p99": compare("p99", lambda: stall(backends[0])),
            "failed": {"squall": wrk(PORTS["squall"], backends[0].kill)["errors"]},
            "fetches": {"squall": cold_fetches()},
        }
    print(json.dumps(results))


isolate()
main()
