"""Real members of `squall run files`, and clients for them. The binary is the first argument."""

import http.client
import json
import random
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

import boto3
from botocore import UNSIGNED
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.config import Config
from botocore.credentials import Credentials
from botocore.exceptions import BotoCoreError, ClientError

SQUALL = str(Path(sys.argv[1]).resolve())
# In a secret, spaces, colons and the words of a restriction have no special meaning.
SECRET = "a secret: read-only buckets=none"
KEYS = f"""
restrict reader read-only
admin:{SECRET}
reader:{SECRET}
app:{SECRET}
app-reader:{SECRET}
restrict app buckets=mine,mine-new
restrict app-reader buckets=mine,mine-new read-only
"""


class Response(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    @property
    def code(self):
        return self.body.partition(b"<Code>")[2].partition(b"<")[0].decode()


def free_ports(count):
    """Returns ports below the ephemeral range, which no connection takes during a restart."""
    ports = []
    for port in random.sample(range(30_000, 32_768), 1000):
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                continue
        ports.append(port)
        if len(ports) == count:
            return ports
    raise AssertionError("too few ports are free")


def until(what, condition):
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline, what
        time.sleep(0.02)


def error_of(call, **arguments):
    """Returns the code of the call's S3 error, or None if it succeeds."""
    try:
        call(**arguments)
    except ClientError as error:
        return error.response["Error"]["Code"]
    return None


def public_statement(bucket, pattern="*"):
    resource = f"arn:aws:s3:::{bucket}/{pattern}"
    return {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": resource}


def policy_of(*statements):
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


def presigned_form(client, bucket, key, fields=(), conditions=()):
    """Returns the fields of a form. Each of `fields` gets a condition."""
    fields = dict(fields)
    conditions = [*conditions, *({name: value} for name, value in fields.items())]
    return client.generate_presigned_post(bucket, key, fields, conditions)["fields"]


BOUNDARY = "form-boundary"
FORM_TYPE = {"Content-Type": f"multipart/form-data; boundary={BOUNDARY}"}


def encode_form(fields, filename="cat.png"):
    """Encodes pairs of a name and a value. A value of type bytes is a file."""
    body = b""
    for name, value in fields:
        is_file = isinstance(value, bytes)
        head = f'Content-Disposition: form-data; name="{name}"'
        head += f'; filename="{filename}"' if is_file else ""
        body += f"--{BOUNDARY}\r\n{head}\r\n\r\n".encode()
        body += (value if is_file else value.encode()) + b"\r\n"
    return body + f"--{BOUNDARY}--\r\n".encode()


class Cluster:
    def __init__(self, size):
        self.directory = tempfile.TemporaryDirectory()
        self.root, self.size, self.processes = Path(self.directory.name), size, {}
        ports = free_ports(2 * size)
        self.ports, self.peers = ports[:size], [f"127.0.0.1:{port}" for port in ports[size:]]
        self.members = ",".join(f"n{at}={peer}" for at, peer in enumerate(self.peers))
        (self.root / "keys").write_text(KEYS)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill(*self.processes)
        self.directory.cleanup()

    def command(self, at, binary=SQUALL):
        command = [binary, "run", "files", f"--me=n{at}", f"--members={self.members}"]
        command += [f"--listen=127.0.0.1:{self.ports[at]}", f"--data={self.root}/data"]
        return [*command, f"--passwords={self.root}/keys", "--with-parent"]

    def start(self, *members, binary=SQUALL, env=None):
        for at in members:
            streams = {"stdin": subprocess.PIPE, "stderr": subprocess.DEVNULL}
            self.processes[at] = subprocess.Popen(self.command(at, binary), env=env, **streams)

    def start_all(self):
        """Returns a client with full access, once every member serves."""
        self.start(*range(self.size))
        self.wait()
        return self.client()

    def wait(self):
        for at in self.processes:
            until("the member serves", lambda at=at: self.serves(at))

    def serves(self, at):
        try:
            return self.client(at=at).list_buckets()
        except (BotoCoreError, ClientError):
            return False

    def kill(self, *members):
        for at in members:
            self.processes[at].kill()
            self.processes.pop(at).wait()

    def url(self, at=0):
        return f"http://127.0.0.1:{self.ports[at]}"

    def client(self, key="admin", at=0, version="s3v4"):
        """Returns a boto3 client, which is anonymous if `key` is None."""
        version = version if key else UNSIGNED
        config = Config(retries={"total_max_attempts": 1}, signature_version=version)
        keys = {"aws_access_key_id": key or "unused", "aws_secret_access_key": SECRET}
        return boto3.client("s3", "us-east-1", endpoint_url=self.url(at), config=config, **keys)

    def send(self, method, target, body=b"", headers=(), key=None, at=0):
        """Sends a request, which is signed if `key` is given. `target` is a path or our URL."""
        target = target.removeprefix(self.url(at))
        request = AWSRequest(method, self.url(at) + target, dict(headers), body)
        if key:
            S3SigV4Auth(Credentials(key, SECRET), "s3", "us-east-1").add_auth(request)
        connection = http.client.HTTPConnection("127.0.0.1", self.ports[at], timeout=60)
        connection.request(method, target, body, dict(request.headers))
        response = connection.getresponse()
        result = Response(response.status, response.headers, response.read())
        connection.close()
        return result

    def post(self, bucket, fields, contents=b"picture", filename="cat.png"):
        body = encode_form([*fields.items(), ("file", contents)], filename)
        return self.send("POST", f"/{bucket}", body, FORM_TYPE)


def run_tests(namespace, *arguments):
    for name, test in list(namespace.items()):
        if name.startswith("test_"):
            test(*arguments)
            print(name, "passed")
