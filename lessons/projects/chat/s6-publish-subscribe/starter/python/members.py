"""Tracks each connection's name and subscriptions, and reports who is in a room."""

import asyncio

from connection import Connection
from frame import Frame, FrameError
from room import Room, get_room, rooms

# In seconds. When many clients reconnect at once, one `presence` frame covers all of them.
ANNOUNCE_DELAY = 0.2

pending: set[Room] = set()


def subscribe(connection: Connection, room: Room) -> None:
    room.subscribers.add(connection)
    announce(room)


def unsubscribe(connection: Connection, room: Room) -> None:
    if connection in room.subscribers:
        room.subscribers.remove(connection)
        announce(room)


def connected(connection: Connection) -> None:
    connection.send("connected", {"clientId": connection.id, "user": connection.user})


def disconnected(connection: Connection) -> None:
    for room in rooms.values():
        unsubscribe(connection, room)
    print(f"{connection.user} disconnected", flush=True)


def hello(connection: Connection, frame: Frame) -> None:
    user = frame.text("user", 32)
    if not user.isprintable():
        raise FrameError("Invalid user name")
    connection.user = user
    # The page expects a token and a position in its private messages. This server has neither
    # authentication nor private messages, so both are placeholders.
    connection.send("connected", {"user": user, "token": "unchecked", "last_seq": 0})
    for room in rooms.values():
        if connection in room.subscribers:
            announce(room)
    print(f"{user} connected", flush=True)


def ping(connection: Connection, frame: Frame) -> None:
    connection.send("heartbeat", {})


def presence(connection: Connection, frame: Frame) -> None:
    connection.send("presence", roster(get_room(frame.room)))


def leave(connection: Connection, frame: Frame) -> None:
    unsubscribe(connection, get_room(frame.room))


def ignore(connection: Connection, frame: Frame) -> None:
    pass


def announce(room: Room) -> None:
    def send() -> None:
        pending.remove(room)
        room.broadcast("presence", roster(room))

    if room not in pending:
        pending.add(room)
        asyncio.get_running_loop().call_later(ANNOUNCE_DELAY, send)


def roster(room: Room) -> dict[str, object]:
    # A user with several connections is listed once.
    seen: dict[str, int] = {}
    for connection in room.subscribers:
        seen[connection.user] = max(connection.last_seen, seen.get(connection.user, 0))
    users = [{"user": user, "status": "online", "lastSeen": seen[user]} for user in sorted(seen)]
    return {"room": room.name, "users": users, "count": len(users)}
