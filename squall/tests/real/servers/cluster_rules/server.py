"""Executes one command for each connection. Its file is a note, and it can call one peer."""

import os
import socket
from pathlib import Path

NOTE = Path(os.environ["DATA_DIR"]) / "notes" / "note"


def call_peer():
    host, port = os.environ["PEER"].split(":")
    try:
        with socket.create_connection((host, int(port)), timeout=2) as peer:
            peer.sendall(b"name\n")
            return peer.recv(100).decode().strip() or "unreachable"
    except OSError:
        return "unreachable"


def execute(command):
    if command == "read":
        return NOTE.read_text() if NOTE.exists() else "nothing"
    if command == "write":
        NOTE.write_text("unsynced")
        print("wrote the note", flush=True)
    if command == "sync":
        os.fsync(os.open(os.environ["DATA_DIR"], os.O_RDONLY))
    if command == "exit":
        # On a busy machine, only an error of this kind makes a failure in real time count.
        raise NameError("asked to exit")
    return call_peer() if command == "call" else os.environ["NODE_ID"]


with socket.create_server((os.environ["HOST"], int(os.environ["PORT"]))) as listener:
    while True:
        connection, _ = listener.accept()
        with connection:
            if request := connection.recv(100):
                connection.sendall(execute(request.decode().strip()).encode() + b"\n")
