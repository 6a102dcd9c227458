"""Parses and validates the frames that clients send."""

import json
import re
import uuid
from typing import Any, Callable, Optional

from connection import Connection

ROOM_NAME = re.compile(r"[A-Za-z0-9_-][A-Za-z0-9._-]{0,63}")


class FrameError(Exception):
    """Raise this in a handler to send the client an `error` frame."""

    def __init__(self, message: str, code: str = "invalid") -> None:
        super().__init__(message)
        self.code = code


class Frame:
    """A client's request. Reading an invalid field raises `FrameError`."""

    def __init__(self, text: str) -> None:
        try:
            fields = json.loads(text)
        except (ValueError, RecursionError):
            raise FrameError("Invalid JSON") from None
        if not isinstance(fields, dict):
            raise FrameError("A frame must be a JSON object")
        # A `message` frame nests its fields under `data`; the other frames do not.
        data = fields.get("data")
        self.fields: dict[str, Any] = {**data, **fields} if isinstance(data, dict) else fields

    @property
    def room(self) -> str:
        name = self.fields.get("room")
        if not isinstance(name, str) or not ROOM_NAME.fullmatch(name):
            raise FrameError("Invalid room name")
        return name

    @property
    def content(self) -> str:
        return self.text("content", 4000)

    @property
    def client_msg_id(self) -> str:
        # A message without an ID gets a unique one, so it is never treated as a retry.
        if self.fields.get("clientMsgId") is None:
            self.fields["clientMsgId"] = str(uuid.uuid4())
        return self.text("clientMsgId", 128)

    @property
    def since(self) -> Optional[int]:
        return None if self.fields.get("since") is None else self.integer("since")

    def text(self, name: str, max_length: int) -> str:
        value = self.fields.get(name)
        if not isinstance(value, str) or not 1 <= len(value) <= max_length:
            raise FrameError(f"{name} must be a string of 1 to {max_length} characters")
        return value

    def integer(self, name: str) -> int:
        value = self.fields.get(name)
        if type(value) is not int or value < 0:
            raise FrameError(f"{name} must be a non-negative integer")
        return value


Handler = Callable[[Connection, Frame], None]


def dispatch(handlers: dict[str, Handler], connection: Connection, text: str) -> None:
    """Runs a frame's handler. Handlers are synchronous, so two of them never interleave."""
    client_msg_id = None
    try:
        frame = Frame(text)
        if isinstance(frame.fields.get("clientMsgId"), str):
            client_msg_id = frame.fields["clientMsgId"]
        kind = frame.text("type", 32)
        if kind not in handlers:
            raise FrameError(f"Unsupported frame type: {kind}")
        handlers[kind](connection, frame)
    except FrameError as error:
        reply = {"message": str(error), "code": error.code, "clientMsgId": client_msg_id}
        connection.send("error", reply)
