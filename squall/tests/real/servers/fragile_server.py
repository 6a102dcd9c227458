"""A set behind HTTP, with one optional mistake. Usage: fragile_server.py DIRECTORY MISTAKE"""

import os
import socket
import sys
import threading
import time

os.chdir(sys.argv[1])
MISTAKE = sys.argv[2]
lock = threading.Lock()


def sync(name):
    fd = os.open(name, os.O_RDONLY)
    try:
        os.fsync(fd)
    except OSError:
        if MISTAKE != "retries-failed-sync":
            raise
        os.fsync(fd)
    os.close(fd)


def read(name):
    if not os.path.exists(name):
        return ""
    with open(name) as file:
        return file.read().strip("\0")


def write(name, text):
    fd = os.open(name, os.O_WRONLY | os.O_CREAT)
    try:
        os.write(fd, text.encode())
    except OSError:
        if MISTAKE != "ignores-full-disk":
            raise
    os.close(fd)


def save(text):
    if MISTAKE == "counts-before-sync":
        write("set", text)
        write("count", str(len(elements)))
        sync("set")
        sync("count")
    elif MISTAKE == "ignores-full-disk":
        write("set", text)
    else:
        name = f"new-{threading.get_native_id()}"
        write(name, text)
        if MISTAKE != "renames-before-sync":
            sync(name)
        os.rename(name, "set")
        sync("set")
    sync(".")


def add(element):
    begun = time.monotonic()
    if MISTAKE == "trusts-uptime":
        assert begun >= float(read("uptime") or 0)
        write("uptime", f"{begun:020f}")
        sync("uptime")
    elements.append(element)
    try:
        save(" ".join(elements))
    except OSError:
        os._exit(1)
    assert MISTAKE != "expects-no-stall" or time.monotonic() - begun < 1


def serve(connection):
    with connection:
        request = b""
        while part := connection.recv(1 << 16):
            request += part
            if not request.endswith(b"\r\n\r\n"):
                assert MISTAKE != "reads-once"
                continue
            element = request.split()[1][1:].decode()
            with lock:
                if element:
                    add(element)
                body = f"[{','.join(elements)}]".encode()
            connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n" % len(body) + body)
            request = b""


os.sync()
elements = read("set").split()
assert len(elements) >= int(read("count") or 0)
listener = socket.socket()
listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, MISTAKE != "binds-plainly")
listener.bind(("0.0.0.0", 8000))
listener.listen()
while True:
    threading.Thread(target=serve, args=[listener.accept()[0]]).start()
