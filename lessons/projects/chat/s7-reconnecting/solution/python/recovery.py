"""Catching up: the server after a restart, and a client after it reconnects."""

import members
from connection import Connection
from frame import Frame
from journal import journal
from room import get_room


def restore() -> None:
    """Rebuilds the rooms from the journal, before the server accepts connections."""
    messages = journal.read()
    for message in messages:
        get_room(message["room"]).store(message)
    print(f"read {len(messages)} messages from the journal", flush=True)


def resume(connection: Connection, frame: Frame) -> None:
    room = get_room(frame.room)
    last_seq = frame.integer("last_seq")
    missed = room.after(last_seq)
    # No message can be published during these steps, so live messages follow without a gap.
    connection.send("resumed", {"room": room.name, "from": last_seq + 1, "to": len(room.messages)})
    for message in missed:
        connection.send("message", message)
    members.subscribe(connection, room)
