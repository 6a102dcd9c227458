"""A room: an ordered list of messages, and the connections that subscribe to it."""

from connection import Connection
from journal import journal
from message import Message, new_message


class Room:
    def __init__(self, name: str) -> None:
        self.name = name
        self.messages: list[Message] = []  # In sequence order, starting at 1.
        self.subscribers: set[Connection] = set()
        # Clients choose their IDs independently, so the key includes the sender.
        self.by_sender_and_id: dict[tuple[str, str], Message] = {}

    def publish(self, user: str, content: str, client_msg_id: str) -> Message:
        """Numbers, stores and broadcasts a new message. For a retry, returns the original."""
        original = self.by_sender_and_id.get((user, client_msg_id))
        if original is not None:
            return original
        sequence = len(self.messages) + 1
        message = new_message(self.name, sequence, user, content, client_msg_id)
        # Nobody may see a sequence number that a restart could assign to another message.
        journal.append(message)
        self.store(message)
        self.broadcast("message", message)
        return message

    def store(self, message: Message) -> None:
        """Records a numbered message in memory. Only this method changes the room's history."""
        self.messages.append(message)
        self.by_sender_and_id[message["user"], message["clientMsgId"]] = message

    def broadcast(self, kind: str, data: object) -> None:
        """Sends a frame to every subscriber."""
        for connection in self.subscribers:
            connection.send(kind, data)

    def after(self, sequence: int) -> list[Message]:
        """Returns all messages with a higher sequence number, oldest first."""
        return self.messages[sequence:]


rooms: dict[str, Room] = {}


def get_room(name: str) -> Room:
    if name not in rooms:
        rooms[name] = Room(name)
    return rooms[name]
