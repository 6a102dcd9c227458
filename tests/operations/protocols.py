"""One client per protocol, for writing unique values and finding them again.

`write` returns a receipt once the write is acknowledged, and may be retried with the same key.
`missing` takes receipts by key, and returns the keys whose writes are absent or altered. Both raise
one of `RETRYABLE` if the member gives no definite answer.
"""

import http.client
import json
import random
import threading
import uuid

import boto3
import redis
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError
from cluster import HOST
from redis.backoff import NoBackoff
from redis.retry import Retry

TIMEOUT_SECONDS = 10


class UnexpectedResponse(Exception):
    pass


RETRYABLE = (
    UnexpectedResponse,
    OSError,
    http.client.HTTPException,
    redis.RedisError,
    BotoCoreError,
    ClientError,
)


def request(port, method, path, body=None, headers=None, accept=(200, 202)):
    """Returns the JSON body of the response."""
    connection = http.client.HTTPConnection(HOST, port, timeout=TIMEOUT_SECONDS)
    try:
        connection.request(method, path, body and json.dumps(body), headers or {})
        response = connection.getresponse()
        text = response.read().decode()
    finally:
        connection.close()
    if response.status not in accept:
        raise UnexpectedResponse(f"{method} {path}: {response.status} {text}")
    return json.loads(text)


class Client:
    # The delay between one writer's attempts, which keeps an unoptimized binary responsive.
    PACE_SECONDS = 0.15

    def __init__(self, port):
        self.port = port

    def prepare(self):
        """Makes a new cluster ready for writes."""


class RedisClient(Client):
    """Each write also takes and releases a lock, so that every log contains scripts."""

    # Redlock's release script, which versions without Lua also support.
    RELEASE = (
        'if redis.call("get", KEYS[1]) == ARGV[1] then return redis.call("del", KEYS[1]) '
        "else return 0 end"
    )

    def __init__(self, port):
        options = {"socket_timeout": TIMEOUT_SECONDS, "retry": Retry(NoBackoff(), 0)}
        self.redis = redis.Redis(HOST, port, protocol=2, decode_responses=True, **options)

    def write(self, key):
        # Each attempt has its own lock, because the SET of a failed attempt may be applied late.
        lock = f"lock-{uuid.uuid4()}"
        self.redis.set(key, f"value of {key}")
        self.redis.set(lock, key)
        released = [self.redis.eval(self.RELEASE, 1, name, key) for name in (key, lock)]
        # The first script has the wrong token, and must leave the key alone.
        if released != [0, 1]:
            raise AssertionError(f"the release scripts of {key} returned {released}, not [0, 1]")
        return lock

    def missing(self, receipts):
        pipeline = self.redis.pipeline(transaction=False)
        for key, lock in receipts.items():
            pipeline.get(key).get(lock)
        values = pipeline.execute()
        found = zip(receipts, values[::2], values[1::2])
        return [key for key, value, lock in found if (value, lock) != (f"value of {key}", None)]


class QueueClient(Client):
    def write(self, key):
        task = {"type": "drill", "payload": {"key": key}}
        return request(self.port, "POST", "/task", task, {"Idempotency-Key": key})["taskId"]

    def missing(self, receipts):
        def is_present(key):
            task = request(self.port, "GET", f"/task/{receipts[key]}", accept=(200, 404))
            return (task.get("payload"), task.get("status")) == ({"key": key}, "pending")

        return [key for key in receipts if not is_present(key)]


class ChatClient(Client):
    # A room retains 10,000 messages, which limits the length of a run.
    PATH = "/rooms/drill/messages"

    def write(self, key):
        message = {"sender": "drill", "content": key, "clientMsgId": key}
        return request(self.port, "POST", self.PATH, message)["sequence"]

    def missing(self, receipts):
        contents, since = {}, min(receipts.values()) - 1
        while since < max(receipts.values()):
            page = request(self.port, "GET", f"{self.PATH}?since={since}")["messages"]
            if not page:
                break
            contents.update((message["sequence"], message["content"]) for message in page)
            since = page[-1]["sequence"]
        return [key for key, sequence in receipts.items() if contents.get(sequence) != key]


class FilesClient(Client):
    BUCKET = "drill"
    # Every membership change encodes the files again, so a faster load slows each later step.
    PACE_SECONDS = 0.75
    # The last size is stored as shards, and the others as copies.
    SIZES = (1, 100, 4096, 4096, 140_000)
    # The first write is the only one with two extents, which are slow to encode.
    LARGE_KEY, LARGE_SIZE = "live-0-0", (2 << 20) + 9
    # boto3 cannot create clients concurrently.
    CREATION = threading.Lock()

    def __init__(self, port):
        config = Config(retries={"total_max_attempts": 1}, read_timeout=TIMEOUT_SECONDS, proxies={})
        keys = {"aws_access_key_id": "squall", "aws_secret_access_key": "squall-secret"}
        url = f"http://{HOST}:{port}"
        with self.CREATION:
            self.s3 = boto3.client("s3", "us-east-1", endpoint_url=url, config=config, **keys)

    def content(self, key):
        draw = random.Random(key)
        return draw.randbytes(self.LARGE_SIZE if key == self.LARGE_KEY else draw.choice(self.SIZES))

    def prepare(self):
        if not self.s3.list_buckets()["Buckets"]:
            self.s3.create_bucket(Bucket=self.BUCKET)

    def write(self, key):
        return self.s3.put_object(Bucket=self.BUCKET, Key=key, Body=self.content(key))["ETag"]

    def missing(self, receipts):
        def is_present(key):
            try:
                found = self.s3.get_object(Bucket=self.BUCKET, Key=key)
            except (self.s3.exceptions.NoSuchKey, self.s3.exceptions.NoSuchBucket):
                return False
            return (found["Body"].read(), found["ETag"]) == (self.content(key), receipts[key])

        return [key for key in receipts if not is_present(key)]


def restore_redundancy(cluster):
    """Scrubs a file store until every extent has the code for the current number of members."""
    ports = [member.client_port for member in cluster.running()]

    def statuses():
        return [request(port, "GET", "/_squall/status") for port in ports]

    def scrub():
        before = [request(port, "POST", "/_squall/scrub")["passes"] for port in ports]

        def has_passed():
            return all(status["passes"] > count for status, count in zip(statuses(), before))

        cluster.until("a scrub on every member", has_passed, statuses)
        return not any(status["degraded"] for status in statuses())

    cluster.until("full redundancy", scrub, statuses)
