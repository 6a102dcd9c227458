"""Probes the simulated kernel next to `set_server.py`, and logs what it finds."""

import ctypes
import errno
import mmap
import os
import socket
import sys
import threading
import time
from contextlib import suppress
from pathlib import Path

PAGE = mmap.PAGESIZE


def power_loss():
    os.chdir(os.environ["DATA"])
    if Path("pages").exists():
        print("kept", list(Path("pages").read_bytes()[::PAGE]), Path("pipe").is_fifo())
    else:
        # Wait for the load to start, because earlier writes count as synced.
        time.sleep(1)
        os.mkfifo("pipe")
        fd = os.open("pages", os.O_RDWR | os.O_CREAT)
        os.ftruncate(fd, 3 * PAGE)
        os.sync()
        pages = mmap.mmap(fd, 0)
        pages[::PAGE] = b"\1\2\3"
        pages.flush(PAGE, PAGE)
    stat = os.stat("pages")
    print("identity", stat.st_ino, stat.st_mtime_ns)


def await_timeout(name, options, is_idle):
    link = None
    while not link:
        time.sleep(0.1)
        with suppress(OSError):
            link = socket.create_connection(("n1", 8000))
    link.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, is_idle)
    for option, value in options.items():
        link.setsockopt(socket.IPPROTO_TCP, option, value)
    try:
        while link.recv(1) if is_idle else link.send(b"x"):
            time.sleep(0.1)
    except OSError as error:
        os.write(1, f"{name} {errno.errorcode[error.errno]}\n".encode())


def timeouts():
    probes = {socket.TCP_KEEPIDLE: 1, socket.TCP_KEEPINTVL: 1}
    for args in [
        ("short keep-alive", {**probes, socket.TCP_KEEPCNT: 1}, True),
        ("long keep-alive", {**probes, socket.TCP_KEEPCNT: 5}, True),
        ("short user timeout", {socket.TCP_USER_TIMEOUT: 1000}, False),
        ("long user timeout", {socket.TCP_USER_TIMEOUT: 5000}, False),
    ]:
        threading.Thread(target=await_timeout, args=args).start()


def wall_clock():
    deadline = (ctypes.c_long * 2)(int(time.time()) + 60, 0)
    ctypes.CDLL(None).clock_nanosleep(time.CLOCK_REALTIME, 1, deadline, None)
    print("the minute is over")


globals()[sys.argv[1]]()
