"""A chat message, with the field names that clients receive."""

import time
import uuid
from typing import TypedDict


class Message(TypedDict):
    id: str
    room: str
    sequence: int
    user: str
    content: str
    clientMsgId: str
    timestamp: int


def new_message(room: str, sequence: int, user: str, content: str, client_msg_id: str) -> Message:
    return {
        "id": str(uuid.uuid4()),
        "room": room,
        "sequence": sequence,
        "user": user,
        "content": content,
        "clientMsgId": client_msg_id,
        "timestamp": now_ms(),
    }


def now_ms() -> int:
    return int(time.time() * 1000)
