#!/usr/bin/env python3
"""A pn-counter node. Each node stores its own additions, and reports their sum to its peers."""

from squall import Message, Node

REPORT_SECONDS = 0.5

node = Node()
additions = node.durable_set("additions")  # each is "ID DELTA"
subtotal = 0
sequence = 0  # orders this node's reports
reports: dict[str, tuple[int, int]] = {}  # the latest sequence number and subtotal of each peer


@node.on("init")
def recover(msg: Message) -> None:
    global subtotal
    subtotal = sum(int(addition.split()[1]) for addition in additions)


@node.on("add")
def add(msg: Message) -> None:
    global subtotal, sequence
    additions.add(f"{node.fresh()} {msg['delta']}")
    subtotal += msg["delta"]
    sequence += 1
    node.reply(msg, {"type": "add_ok"})


@node.on("read")
def read(msg: Message) -> None:
    value = subtotal + sum(amount for _, amount in reports.values())
    node.reply(msg, {"type": "read_ok", "value": value})


@node.on("report")
def receive_report(msg: Message) -> None:
    # The network may duplicate and reorder reports.
    if msg.src not in reports or msg["sequence"] > reports[msg.src][0]:
        reports[msg.src] = (msg["sequence"], msg["subtotal"])


def send_reports() -> None:
    for peer in node.peers:
        node.send(peer, {"type": "report", "sequence": sequence, "subtotal": subtotal})


node.every(REPORT_SECONDS, send_reports)
node.run()
