"""Expiry times, idle times, delays and leases, behind one interface.

A constructor starts a timer. It and `has_fired` raise one of `RETRYABLE` if the member gives no
definite answer. A failed constructor is retried under another name.
"""

import json
import time
from typing import Any

from protocols import RedisClient, UnexpectedResponse, exchange, request


class Timer:
    KIND = ""

    def __init__(self, port: int, name: str, milliseconds: int) -> None:
        self.name, self.milliseconds = name, milliseconds
        self.start(port)

    def start(self, port: int) -> None:
        raise NotImplementedError

    def has_fired(self, port: int) -> bool:
        raise NotImplementedError

    def discard(self, port: int) -> None:
        """Removes what remains of a timer that has fired."""


class Expiry(Timer):
    KIND = "TTL"

    def start(self, port: int) -> None:
        RedisClient(port).pipeline(("SET", self.name, "value", "PX", self.milliseconds))

    def has_fired(self, port: int) -> bool:
        return RedisClient(port).get(self.name) is None


class IdleTime(Timer):
    KIND = "idle time"

    def start(self, port: int) -> None:
        RedisClient(port).pipeline(
            ("XGROUP", "CREATE", self.name, "group", 0, "MKSTREAM"),
            ("XADD", self.name, "*", "field", "value"),
            ("XREADGROUP", "GROUP", "group", "consumer", "STREAMS", self.name, ">"),
        )

    def has_fired(self, port: int) -> bool:
        command = ("XPENDING", self.name, "group", "IDLE", self.milliseconds, "-", "+", 1)
        return bool(RedisClient(port).pipeline(command)[0])

    def discard(self, port: int) -> None:
        RedisClient(port).pipeline(("DEL", self.name))


class Delay(Timer):
    KIND = "delay"
    # Longer than any step.
    LEASE_MILLISECONDS = 600_000

    def start(self, port: int) -> None:
        due = int(time.time() * 1000) + self.milliseconds
        task = {"type": self.name, "payload": {}, "executeAt": due}
        self.task = request(port, "POST", "/task", task)["taskId"]

    def has_fired(self, port: int) -> bool:
        # The status also reveals a dequeue whose response was lost.
        dequeue(port, self.name, self.LEASE_MILLISECONDS)
        return request(port, "GET", f"/task/{self.task}")["status"] != "pending"

    def discard(self, port: int) -> None:
        request(port, "POST", f"/complete/{self.task}", {"result": {}}, accept=(200, 409))


class Lease(Timer):
    KIND = "lease"

    def start(self, port: int) -> None:
        task = {"type": self.name, "payload": {}, "maxRetries": 1}
        self.task = request(port, "POST", "/task", task)["taskId"]
        if not dequeue(port, self.name, self.milliseconds):
            raise UnexpectedResponse(f"{self.task} was not delivered")

    def has_fired(self, port: int) -> bool:
        return request(port, "GET", f"/task/{self.task}")["status"] != "processing"

    def discard(self, port: int) -> None:
        request(port, "DELETE", f"/task/{self.task}", accept=(200, 404))


def dequeue(port: int, kind: str, lease_milliseconds: int) -> Any:
    """Returns a task of this type, or `None` if none is ready."""
    body = {"workerId": "drill", "types": [kind], "leaseMs": lease_milliseconds, "waitMs": 0}
    response, text = exchange(port, "POST", "/dequeue", json.dumps(body))
    if response.status not in (200, 204):
        raise UnexpectedResponse(f"POST /dequeue: {response.status} {text.decode()}")
    return json.loads(text) if response.status == 200 else None
