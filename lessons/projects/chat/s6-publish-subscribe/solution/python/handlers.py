"""Handlers for the frames that enter a room, post to it and read its history."""

import members
from connection import Connection
from frame import Frame, FrameError
from room import get_room

JOIN_LIMIT = 50
HISTORY_LIMIT = 100


def join(connection: Connection, frame: Frame) -> None:
    room = get_room(frame.room)
    # No message can be published between these two steps, so none is missed or repeated.
    connection.send("history", {"room": room.name, "messages": room.messages[-JOIN_LIMIT:]})
    members.subscribe(connection, room)


def post(connection: Connection, frame: Frame) -> None:
    room = get_room(frame.room)
    if connection not in room.subscribers:
        raise FrameError("Not subscribed to room", "not_joined")
    message = room.publish(connection.user, frame.content, frame.client_msg_id)
    ack = {"room": room.name, "clientMsgId": frame.client_msg_id, "sequence": message["sequence"]}
    connection.send("ack", ack)


def history(connection: Connection, frame: Frame) -> None:
    room = get_room(frame.room)
    if frame.since is None:
        messages = room.messages[-HISTORY_LIMIT:]
    else:
        messages = room.after(frame.since)[:HISTORY_LIMIT]
    connection.send("history", {"room": room.name, "messages": messages})
