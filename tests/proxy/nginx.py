"""Runs deploy/nginx.conf in front of three chat members, and kills each member in turn.

It fails if a client notices a dead member, or if nginx repeats a POST that it has already sent.
It needs nginx and openssl.
"""

import argparse
import base64
import hashlib
import http.client
import json
import os
import shutil
import socket
import socketserver
import ssl
import sys
import tempfile
import threading
from contextlib import closing, contextmanager
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.checks import DEADLINE_SECONDS, Failure, require
from harness.cluster import Cluster
from harness.ports import HOST, accepts, free_port
from harness.processes import execute, init_script, log_tails, require_running, running

EXAMPLE = Path(__file__).resolve().parents[2] / "deploy/nginx.conf"
# The example's public name. It is never resolved: all connections go to loopback.
NAME = "chat.example.com"
MEMBERS = ("n1", "n2", "n3")
MESSAGES = "/rooms/lobby/messages"
# nginx uses round robin, so this many consecutive requests reach every member.
REQUESTS = 2 * len(MEMBERS)
# From RFC 6455, section 1.3.
WEBSOCKET_GUID = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
FINAL_TEXT_FRAME = 0x81

# Takes the place of /etc/nginx/nginx.conf. A single process leaves no workers behind when killed.
MAIN_CONFIGURATION = """
daemon off;
master_process off;
pid nginx.pid;
events {}
http {
    access_log off;
    client_body_temp_path body;
    proxy_temp_path proxy;
    fastcgi_temp_path fastcgi;
    uwsgi_temp_path uwsgi;
    scgi_temp_path scgi;
    include squall.conf;
}
"""


class Client:
    """A browser on the example's site."""

    def __init__(self, port, certificate):
        self.port, self.tls = port, ssl.create_default_context(cafile=certificate)
        self.headers = {"Host": NAME, "Origin": f"https://{NAME}"}

    def connect(self):
        plain = socket.create_connection((HOST, self.port), DEADLINE_SECONDS)
        return self.tls.wrap_socket(plain, server_hostname=NAME)

    def request(self, method, message=None):
        """Returns the status, and the member's JSON body or `None` for an error page of nginx."""
        with closing(http.client.HTTPConnection(HOST, self.port)) as connection:
            connection.sock = self.connect()
            connection.request(method, MESSAGES, message and json.dumps(message), self.headers)
            response = connection.getresponse()
            is_json = "json" in response.getheader("Content-Type", "")
            return response.status, json.load(response) if is_json else None

    def succeed(self, cluster, method, message=None):
        """Returns a successful body. Only a member's own error, as in an election, is retried."""
        status = body = None

        def attempt():
            nonlocal status, body
            status, body = self.request(method, message)
            require(body is not None, f"nginx responded to a {method} with {status}")
            require(status < 300 or status >= 500, f"a {method} got {status}: {body}")
            return status < 300

        cluster.until(f"a {method} to succeed", attempt, lambda: f"{status}: {body}")
        return body

    def history(self, cluster):
        return [message["content"] for message in self.succeed(cluster, "GET")["messages"]]

    def open_websocket(self):
        """Checks the handshake and the member's first frame."""
        key = base64.b64encode(os.urandom(16)).decode()
        headers = {**self.headers, "Connection": "Upgrade", "Upgrade": "websocket"}
        headers.update({"Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": key})
        lines = ["GET /ws HTTP/1.1", *(f"{name}: {value}" for name, value in headers.items())]
        with self.connect() as connection, connection.makefile("rb") as stream:
            connection.sendall("\r\n".join([*lines, "", ""]).encode())
            status = stream.readline()
            require(status.startswith(b"HTTP/1.1 101"), f"a WebSocket handshake got {status}")
            accept = http.client.parse_headers(stream)["Sec-WebSocket-Accept"]
            digest = hashlib.sha1((key + WEBSOCKET_GUID).encode()).digest()
            require(accept == base64.b64encode(digest).decode(), f"wrong accept key {accept}")
            head = stream.read(2)
            require(len(head) == 2 and head[0] == FINAL_TEXT_FRAME, f"unexpected frame {head}")
            length = head[1] if head[1] < 126 else int.from_bytes(stream.read(2), "big")
            frame = json.loads(stream.read(length))
            require(frame["type"] == "connected", f"unexpected first frame {frame}")


class CrashingMember(socketserver.TCPServer):
    """Takes a dead member's port, and closes each connection once a request has arrived."""

    allow_reuse_address = True

    def __init__(self, port):
        super().__init__((HOST, port), socketserver.BaseRequestHandler)
        self.methods = []

    def finish_request(self, request, client_address):
        self.methods.append(request.recv(1 << 16).partition(b" ")[0].decode())


@contextmanager
def run_nginx(binary, cluster, directory):
    """Runs the example with this test's ports and certificate. Yields a client for it."""
    directory.mkdir()
    port, certificate, key = free_port(), directory / "chat.pem", directory / "chat.key"
    command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1"
    subject = ["-subj", f"/CN={NAME}", "-addext", f"subjectAltName=DNS:{NAME}"]
    execute(*command.split(), *subject, "-out", certificate, "-keyout", key).succeeded()

    substitutions = {"listen 443": f"listen {HOST}:{port}"}
    substitutions.update({"/etc/ssl/chat.pem": str(certificate), "/etc/ssl/chat.key": str(key)})
    for example_port, member in enumerate(cluster.members.values(), 8081):
        substitutions[f"127.0.0.1:{example_port}"] = f"{HOST}:{member.client_port}"
    text = EXAMPLE.read_text()
    for old, new in substitutions.items():
        require(text.count(old) == 1, f"{EXAMPLE} must contain {old!r} exactly once")
        text = text.replace(old, new)
    (directory / "squall.conf").write_text(text)
    (directory / "nginx.conf").write_text(MAIN_CONFIGURATION)

    command = [binary, "-p", directory, "-c", "nginx.conf", "-e", directory / "nginx.log"]
    with running(*command, stderr=None) as process:
        cluster.until("nginx to listen", lambda: process.poll() is not None or accepts(port))
        require_running("nginx", process)
        yield Client(port, certificate)


def check_service(cluster, client, posted, stage):
    """Posts, reads and opens WebSockets. `posted` accumulates the room's expected history."""
    for _ in range(REQUESTS):
        client.open_websocket()
    for _ in range(REQUESTS):
        text = f"message-{len(posted)}"
        client.succeed(cluster, "POST", {"sender": "ada", "content": text, "clientMsgId": text})
        posted.append(text)
    for _ in range(REQUESTS):
        history = client.history(cluster)
        require(history == posted, f"expected the history {posted}, but got {history}")
    print(f"ok: HTTP and WebSockets work {stage}")


def check_retries(cluster, client, dead):
    """Checks that a request that was lost in a crash is repeated only if it is idempotent."""
    with CrashingMember(dead.client_port) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            lost = set()
            for index in range(REQUESTS):
                text, before = f"once-{index}", len(server.methods)
                status, _ = client.request("POST", {"sender": "ada", "content": text})
                if len(server.methods) > before:
                    require(status == 502, f"a POST was repeated after a crash, and got {status}")
                    lost.add(text)
            for _ in range(REQUESTS):
                require(lost.isdisjoint(client.history(cluster)), "a lost POST was stored")
        finally:
            server.shutdown()
    require(set(server.methods) == {"GET", "POST"}, f"the crash affected only {server.methods}")
    print("ok: after a crash, a GET is repeated and a POST is not")


def run(options, directory):
    with Cluster(options.squall, "chat", directory / "chat", MEMBERS) as cluster:
        members, posted = list(cluster.members.values()), []

        def start(*stopped):
            for member in stopped:
                cluster.start(member)
            cluster.settle()
            cluster.until("client ports", lambda: all(accepts(it.client_port) for it in members))

        for member in members:
            member.flags += ["--announce", f"{NAME}:443", "--insecure"]
        start(*members)
        with run_nginx(options.nginx, cluster, directory / "nginx") as client:
            check_service(cluster, client, posted, "with all members")
            for member in members:
                member.kill()
                check_service(cluster, client, posted, f"without {member.name}")
                start(member)
            check_service(cluster, client, posted, "after the restarts")
            members[0].kill()
            check_retries(cluster, client, members[0])


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("squall", help="the binary to test")
    default = shutil.which("nginx") or "/usr/sbin/nginx"
    parser.add_argument("--nginx", default=default, metavar="FILE", help="default: %(default)s")
    options = parser.parse_args()
    init_script()
    with tempfile.TemporaryDirectory(prefix="squall-nginx-") as scratch:
        try:
            run(options, Path(scratch))
        except (Failure, OSError, http.client.HTTPException) as error:
            sys.exit(f"{log_tails(Path(scratch))}\nfailed: {error}")


if __name__ == "__main__":
    main()
