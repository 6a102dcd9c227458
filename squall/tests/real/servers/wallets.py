"""A counter whose deposits race, and the store behind it. Usage: wallets.py [STORE_IP [noisy]]"""

import socket
import sys
import threading

STORE = sys.argv[1] if len(sys.argv) > 1 else None
MARKUP = "<img/src=x/onerror=alert(1)>"
balance = 0


def call(request):
    with socket.create_connection((STORE, 8000)) as link:
        link.sendall(request)
        link.shutdown(socket.SHUT_WR)
        return link.makefile("rb").read().rpartition(b"\r\n\r\n")[2]


def ask(line):
    return call(f"{line} HTTP/1.1\r\nAuthorization: Basic hunter2\r\n\r\n".encode())


def deposit(name):
    if name == "total":
        return ask("GET /balance")
    old = int(ask(f"GET /balance?for={name}"))
    ask(f"PUT /{old + 1}?for={name}")
    if "noisy" in sys.argv and name == "request-1":
        ask(f"GET /huge?for={name}&{MARKUP}")
        call(b"\0\0\0\x08\0\3\0\0" + bytes(range(256)) * 100)
    return b"{}"


def store(name):
    global balance
    if name == "huge":
        return bytes(100_000_000)
    balance = int(name) if name.isdigit() else balance
    return b"%d" % balance


def serve(connection):
    with connection:
        while request := connection.recv(1 << 16):
            if request.endswith(b"\r\n\r\n"):
                name = request.split()[1][1:].split(b"?")[0].decode()
                body = deposit(name) if STORE else store(name)
                head = b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n" % len(body)
                connection.sendall(head + body)


listener = socket.create_server(("0.0.0.0", 8000))
while True:
    threading.Thread(target=serve, args=[listener.accept()[0]]).start()
