#!/usr/bin/env python3
"""A broadcast node. It stores each message, and sends it to all peers in batches."""

from squall import Message, Node

FLUSH_SECONDS = 0.2

node = Node()
messages = node.durable_set("messages")


class Outbox:
    """The messages that one peer has not acknowledged. At most one batch is in flight."""

    def __init__(self, peer: str) -> None:
        self.peer = peer
        # Acknowledgments are not stored, so a restarted node sends everything again.
        self.pending: list[int] = list(messages)
        self.is_sending = False

    def flush(self) -> None:
        if self.is_sending or not self.pending:
            return
        batch = list(self.pending)

        def finish(response: Message) -> None:
            self.is_sending = False
            if not response.error:
                del self.pending[: len(batch)]

        self.is_sending = True
        node.rpc(self.peer, {"type": "batch", "messages": batch}, finish)


outboxes: list[Outbox] = []


@node.on("init")
def start(msg: Message) -> None:
    for peer in node.peers:
        outbox = Outbox(peer)
        outboxes.append(outbox)
        node.every(FLUSH_SECONDS, outbox.flush)


@node.on("topology")
def topology(msg: Message) -> None:
    node.reply(msg, {"type": "topology_ok"})


@node.on("broadcast")
def broadcast(msg: Message) -> None:
    if messages.add(msg["message"]):
        for outbox in outboxes:
            outbox.pending.append(msg["message"])
    node.reply(msg, {"type": "broadcast_ok"})


@node.on("batch")
def receive_batch(msg: Message) -> None:
    for message in msg["messages"]:
        messages.add(message)
    node.reply(msg, {"type": "batch_ok"})


@node.on("read")
def read(msg: Message) -> None:
    node.reply(msg, {"type": "read_ok", "messages": list(messages)})


node.run()
