"""One client per protocol, for writing unique values and finding them again.

`write` returns a receipt once the write is acknowledged, and may be retried with the same key.
`missing` takes receipts by key, and returns the keys whose writes are absent or altered. Both raise
one of `RETRYABLE` if the member gives no definite answer. A client that `CAN_OVERWRITE` also has
`put` and `get`, which returns `None` for an absent key.
"""

import http.client
import json
import random
import uuid
from contextlib import closing

import s3
from harness import resp
from harness.ports import HOST

TIMEOUT_SECONDS = 10
PADDING_BYTES = 256 << 10


class UnexpectedResponse(Exception):
    pass


RETRYABLE = (UnexpectedResponse, OSError, http.client.HTTPException, resp.ErrorReply)


def exchange(port, method, path, body=None, headers=None):
    """Returns the response and its body."""
    connection = http.client.HTTPConnection(HOST, port, timeout=TIMEOUT_SECONDS)
    try:
        connection.request(method, path, body, headers or {})
        response = connection.getresponse()
        return response, response.read()
    finally:
        connection.close()


def request(port, method, path, body=None, headers=None, accept=(200, 202)):
    """Returns the JSON body of the response."""
    response, text = exchange(port, method, path, body and json.dumps(body), headers)
    if response.status not in accept:
        raise UnexpectedResponse(f"{method} {path}: {response.status} {text.decode()}")
    return json.loads(text)


def ask(cluster, member, call):
    """Repeats a request to a member's client port until it has a definite result."""
    results = []
    last_error = ""

    def is_definite():
        nonlocal last_error
        try:
            results.append(call(member.client_port))
        except RETRYABLE as error:
            last_error = repr(error)
        return bool(results)

    cluster.until(f"a response from {member.name}", is_definite, lambda: last_error)
    return results[0]


class Client:
    # The delay between one writer's attempts, which keeps an unoptimized binary responsive.
    PACE_SECONDS = 0.15
    CAN_OVERWRITE = False

    def __init__(self, port):
        self.port = port

    def prepare(self):
        """Makes a new cluster ready for writes."""

    def pad(self):
        """Appends about `PADDING_BYTES` to the log, if the system's values are stored there."""


class RedisClient(Client):
    """Each write also takes and releases a lock, so that every log contains scripts."""

    CAN_OVERWRITE = True
    # Redlock's release script.
    RELEASE = (
        'if redis.call("get", KEYS[1]) == ARGV[1] then return redis.call("del", KEYS[1]) '
        "else return 0 end"
    )

    def pipeline(self, *commands):
        with closing(resp.Connection(self.port, TIMEOUT_SECONDS)) as connection:
            return connection.pipeline(commands)

    def put(self, key, text):
        self.pipeline(("SET", key, text))

    def get(self, key):
        return self.pipeline(("GET", key))[0]

    def pad(self):
        self.put("padding", "x" * PADDING_BYTES)

    def write(self, key):
        # Each attempt has its own lock, because the SET of a failed attempt may be applied late.
        lock = f"lock-{uuid.uuid4()}"
        self.pipeline(("SET", key, f"value of {key}"), ("SET", lock, key))
        released = self.pipeline(*(("EVAL", self.RELEASE, 1, name, key) for name in (key, lock)))
        # The first script has the wrong token, and must leave the key alone.
        if released != [0, 1]:
            raise AssertionError(f"the release scripts of {key} returned {released}, not [0, 1]")
        return lock

    def missing(self, receipts):
        values = self.pipeline(*(("GET", name) for pair in receipts.items() for name in pair))
        found = zip(receipts, values[::2], values[1::2])
        return [key for key, value, lock in found if (value, lock) != (f"value of {key}", None)]


class QueueClient(Client):
    def pad(self):
        task = request(self.port, "POST", "/task", {"type": "pad", "payload": "x" * PADDING_BYTES})
        exchange(self.port, "DELETE", f"/task/{task['taskId']}")

    def write(self, key):
        task = {"type": "drill", "payload": {"key": key}}
        return request(self.port, "POST", "/task", task, {"Idempotency-Key": key})["taskId"]

    def missing(self, receipts):
        def is_present(key):
            task = request(self.port, "GET", f"/task/{receipts[key]}", accept=(200, 404))
            return (task.get("payload"), task.get("status")) == ({"key": key}, "pending")

        listed = self._listed([int(task.removeprefix("task-")) for task in receipts.values()])
        unlisted = [key for key, task in receipts.items() if listed.get(task) != {"key": key}]
        return [key for key in unlisted if not is_present(key)]

    def _listed(self, numbers):
        """Returns payloads by ID, in one request. It may omit any of the numbered tasks."""
        first, count = min(numbers), max(numbers) - min(numbers) + 1
        try:
            page = request(self.port, "GET", f"/pending?after={first - 1}&limit={count}")
        except UnexpectedResponse:
            # The route writes a log entry, so it can fail while single tasks are still readable.
            return {}
        return {task["id"]: task["payload"] for task in page["tasks"]}


class ChatClient(Client):
    # A room retains 10,000 messages, which limits the length of a run.
    PATH = "/rooms/drill/messages"
    # The longest message, in characters of four bytes each.
    PADDING = "\U0001f300" * 4000

    def pad(self):
        message = {"sender": "drill", "content": self.PADDING}
        for _ in range(PADDING_BYTES // len(self.PADDING.encode())):
            request(self.port, "POST", "/rooms/padding/messages", message)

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
    CAN_OVERWRITE = True
    BUCKET = "drill"
    # Every membership change encodes the files again, so a faster load slows each later step.
    PACE_SECONDS = 0.75
    # The last size is stored as shards, and the others as copies.
    SIZES = (1, 100, 4096, 4096, 140_000)
    # The first write is the only one with two extents, which are slow to encode.
    LARGE_KEY, LARGE_SIZE = "live-0-0", (2 << 20) + 9

    def call(self, method, key="", body=None, accept=(200,)):
        """Returns the response and its body. Without a key, the request is for the bucket."""
        path = f"/{self.BUCKET}/{key}".rstrip("/")
        headers = s3.signed_headers(f"{HOST}:{self.port}", method, path)
        response, content = exchange(self.port, method, path, body, headers)
        if response.status not in accept:
            raise UnexpectedResponse(f"{method} {path}: {response.status} {content.decode()}")
        return response, content

    def download(self, key):
        """Returns the content and ETag, or `None` if the file is absent or has too few shards."""
        response, content = self.call("GET", key, accept=(200, 404, 500))
        return (content, response.headers["ETag"]) if response.status == 200 else None

    def put(self, key, text):
        self.call("PUT", key, text.encode())

    def get(self, key):
        found = self.download(key)
        return found and found[0].decode()

    def content(self, key):
        draw = random.Random(key)
        return draw.randbytes(self.LARGE_SIZE if key == self.LARGE_KEY else draw.choice(self.SIZES))

    def prepare(self):
        self.call("PUT", accept=(200, 409))

    def write(self, key):
        return self.call("PUT", key, self.content(key))[0].headers["ETag"]

    def missing(self, receipts):
        return [
            key for key, it in receipts.items() if self.download(key) != (self.content(key), it)
        ]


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
