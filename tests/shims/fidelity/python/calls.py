"""Ordinary calls of the functions that the shims and the hooks replace."""

import _socket
import _thread
import builtins
import datetime
import fcntl
import io
import os
import random
import select
import selectors
import signal
import socket
import threading
import time
from dataclasses import dataclass, field
from typing import Any, Callable

LOOPBACK = "127.0.0.1"
# These arguments stand for descriptors: of `file`, `dir`, and a socket with six bytes to read.
FD, DIR_FD, SOCKET_FD = "<file>", "<directory>", "<socket>"
MOMENT = time.struct_time((2020, 1, 2, 3, 4, 5, 3, 2, 0))


@dataclass
class Call:
    label: str
    # The module or object. With `create`, each call gets a new one.
    owner: Any
    name: str
    args: tuple = ()
    kwargs: dict = field(default_factory=dict)
    create: Callable = None
    # Whether only the type of the result counts.
    varies: bool = False
    # The positions of the arguments that stay ordinary.
    fixed: tuple = ()
    has_files: bool = False
    # Nodes cannot use sockets.
    has_sockets: bool = False


def on(owner, table, **settings):
    """Returns the calls of several functions. A row may end with keyword arguments."""
    calls = []
    for name, *args in table:
        kwargs = args.pop() if args and isinstance(args[-1], dict) else {}
        if callable(owner) and not isinstance(owner, type):
            calls.append(Call(owner.__name__, None, name, tuple(args), kwargs, owner, **settings))
        elif hasattr(owner, name):
            calls.append(Call(owner.__name__, owner, name, tuple(args), kwargs, **settings))
    return calls


def each(names):
    return [(name,) for name in names.split()]


def clock_calls():
    clocks = "time monotonic perf_counter process_time thread_time"
    readings = [*each(clocks), *each(clocks.replace(" ", "_ns ") + "_ns")]
    readings += [("clock_gettime", time.CLOCK_MONOTONIC), ("clock_gettime_ns", time.CLOCK_REALTIME)]
    dates = [("gmtime", 5), ("localtime", 5), ("ctime", 5), ("asctime", MOMENT)]
    return [
        *on(time, [*readings, *dates, ("strftime", "%Y", MOMENT)], varies=True),
        *on(time, [("sleep", 0.001)]),
        *on(datetime.datetime, [("now", datetime.timezone.utc), ("utcnow",)], varies=True),
        *on(datetime.datetime, [("now", {"tz": datetime.timezone.utc})], varies=True),
        *on(datetime.date, each("today"), varies=True),
        *on(datetime, [("datetime", 2020, 1, 2), ("date", 2020, 1, 2)]),
    ]


def machine_calls():
    facts = each("cpu_count getloadavg getpid getppid times uname")
    return [
        *on(os, [*facts, ("urandom", 4), ("getrandom", 4, 0)], varies=True),
        *on(os, [("sched_getaffinity", 0)], varies=True, fixed=(0,)),
        *on(random, [("seed", "text", 2)]),
        *on(random.Random, [("seed", random.Random(), 5)], fixed=(0,)),
        *on(builtins, [("id", 5)], varies=True),
        # Any other number could reach a real process, or end this one.
        *on(os, [("kill", "no process", 0)], fixed=(0, 1)),
        *on(signal, [("raise_signal", "no signal")], fixed=(0,)),
        *on(signal, [("set_wakeup_fd", -1, {"warn_on_full_buffer": False})]),
    ]


def free_lock():
    return threading.Lock()


def new_thread():
    return threading.Thread(target=lambda: None)


def ended_thread():
    thread = new_thread()
    thread.start()
    thread.join()
    return thread


def thread_calls():
    waiting = [("acquire", True, 0.001), ("acquire", {"blocking": False, "timeout": -1})]
    return [
        *on(free_lock, [*waiting, *each("release locked")]),
        *on(new_thread, each("join is_alive")),
        *on(ended_thread, [("start",), ("join", 0.001), ("is_alive",)]),
        *on(_thread, [("start_new_thread", print, (), {"end": ""}, {})], varies=True, fixed=(1, 2)),
        *on(_thread, each("get_ident get_native_id"), varies=True),
        *on(threading, each("get_ident get_native_id"), varies=True),
    ]


def raw_file():
    return io.FileIO("file", "r+")


def text_file():
    return open("file", "r+")


def file_calls():
    functions = [
        ("open", "new", os.O_CREAT | os.O_WRONLY, 0o600),
        ("open", "inner.txt", os.O_WRONLY | os.O_TRUNC, {"dir_fd": DIR_FD}),
        ("open", {"path": "file", "flags": os.O_RDONLY}),
        ("close", FD),
        ("dup", FD),
        ("fstat", FD),
        ("fstat", {"fd": FD}),
        ("get_blocking", FD),
        ("set_blocking", FD, False),
        ("get_inheritable", FD),
        ("set_inheritable", FD, True),
        ("read", FD, 3),
        ("readinto", FD, bytearray(3)),
        ("readv", FD, [bytearray(2), bytearray(2)]),
        ("write", FD, b"ab"),
        ("writev", FD, [b"a", b"b"]),
        ("pwrite", FD, b"ab", 1),
        ("pwritev", FD, [b"a", b"b"], 1),
        ("sendfile", FD, FD, 0, 2),
        ("fsync", FD),
        ("fsync", {"fd": FD}),
        ("fdatasync", FD),
        ("ftruncate", FD, 2),
        ("posix_fallocate", FD, 0, 20),
        ("truncate", "file", 2),
        ("truncate", {"path": FD, "length": 2}),
        ("mkdir", "new", 0o700),
        ("mkdir", {"path": "new", "dir_fd": DIR_FD}),
        ("rmdir", "dir/empty"),
        ("remove", "file"),
        ("unlink", "inner.txt", {"dir_fd": DIR_FD}),
        ("link", "file", "new"),
        ("symlink", "file", "new", {"dir_fd": DIR_FD}),
        ("rename", "file", "new", {"dst_dir_fd": DIR_FD}),
        ("replace", {"src": "file", "dst": "link"}),
        ("listdir", "dir"),
        ("scandir", {"path": "dir"}),
        ("pipe",),
        ("pipe2", os.O_NONBLOCK),
    ]
    opening = [
        ("open", "new", "w", 1, "utf-8", "strict", "\n", True, None),
        ("open", "file", "r+b", 0),
        ("open", "file", "w", 0),
        ("open", {"file": "file", "mode": "a"}),
        ("open", "file", "x"),
        ("open", FD, "wb", {"closefd": False}),
    ]
    locking = [("fcntl", FD, fcntl.F_GETFD), ("flock", FD, fcntl.LOCK_EX)]
    methods = [("write", b"ab"), ("truncate", 2)]
    return [
        *on(os, functions, has_files=True),
        *on(builtins, opening, has_files=True),
        *on(io, [("FileIO", "file", "w", True, None)], has_files=True),
        *on(fcntl, locking, has_files=True),
        *on(fcntl, [("ioctl", FD, 0)], has_files=True, fixed=(1,)),
        *on(os, [("dup2", FD, FD)], has_files=True, varies=True, fixed=(1,)),
        *on(raw_file, methods, has_files=True),
        *on(text_file, [("write", "ab"), ("truncate", 2)], has_files=True),
        *on(select, [("select", [FD], [FD], [], 0.001)], has_files=True),
        # The real function would write out everything on this machine.
        *on(os, [("sync", "no argument")], fixed=(0,)),
    ]


def connected():
    """Returns a socket whose peer has sent six bytes, and then nothing more."""
    with socket.create_server((LOOPBACK, 0)) as listener:
        client = socket.create_connection(listener.getsockname())
        peer = listener.accept()[0]
    peer.sendall(b"abcdef")
    peer.shutdown(socket.SHUT_WR)
    select.select([client], [], [])
    while PEERS:
        PEERS.pop().close()
    PEERS.append(peer)
    return client


PEERS = []


def datagram_socket():
    return socket.socket(type=socket.SOCK_DGRAM)


def poller():
    return select.poll()


def selector():
    return selectors.DefaultSelector()


def socket_calls():
    transfers = [
        ("recv", 3),
        ("recvfrom", 3),
        ("recv_into", bytearray(4), 3),
        ("recv_into", {"buffer": bytearray(4), "nbytes": 3}),
        ("recvfrom_into", bytearray(4), 3),
        ("recvmsg", 3, 0),
        ("send", b"ab"),
        ("sendall", b"ab"),
        ("sendmsg", [b"a", b"b"]),
        ("shutdown", socket.SHUT_WR),
        ("settimeout", 0.5),
        ("setblocking", False),
        *each("gettimeout getblocking close"),
    ]
    options = [
        ("setsockopt", socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1),
        ("getsockopt", socket.SOL_SOCKET, socket.SO_KEEPALIVE, 4),
    ]
    # The port `discard` is never contacted, and any other text would be looked up for real.
    addressed = [("bind", (LOOPBACK, 0)), ("connect", (LOOPBACK, 9)), ("connect_ex", (LOOPBACK, 9))]
    addressed += [("bind", (LOOPBACK, 70_000)), ("bind", (LOOPBACK,)), ("bind", (5, 5))]
    addressed += [("sendto", b"", 0, (LOOPBACK, "9"))]
    descriptors = [
        ("read", SOCKET_FD, 3),
        ("readinto", SOCKET_FD, bytearray(3)),
        ("readv", SOCKET_FD, [bytearray(2), bytearray(2)]),
        ("write", SOCKET_FD, b"ab"),
        ("writev", SOCKET_FD, [b"a", b"b"]),
        ("set_blocking", SOCKET_FD, False),
        ("fsync", SOCKET_FD),
    ]
    lookups = [
        ("getaddrinfo", LOOPBACK, 80, socket.AF_INET, socket.SOCK_STREAM, 0, 0),
        ("gethostbyname", LOOPBACK),
        ("gethostbyname_ex", LOOPBACK),
        ("gethostbyname", None),
        ("gethostbyaddr", None),
    ]
    numeric = socket.NI_NUMERICHOST | socket.NI_NUMERICSERV
    calls = [
        *on(connected, transfers),
        *on(connected, options, fixed=(0, 1)),
        *on(connected, each("fileno getsockname getpeername"), varies=True),
        *on(datagram_socket, addressed),
        *on(os, descriptors),
        *on(select, [("select", [SOCKET_FD], [], [], 0.001)]),
        *on(
            poller, [("register", SOCKET_FD, select.POLLIN), ("unregister", SOCKET_FD)], fixed=(1,)
        ),
        *on(poller, [("poll", 1)], fixed=(0,)),
        *on(selector, [("select", 0.001)], fixed=(0,)),
        *on(_socket, lookups, fixed=(0,)),
        *on(_socket, [("getnameinfo", (LOOPBACK, 80), numeric)], fixed=(1,)),
        *on(_socket, [("gethostname",), ("dup", SOCKET_FD), ("close", SOCKET_FD)], varies=True),
        *on(socket, [("socket", socket.AF_INET, socket.SOCK_STREAM, 0)], fixed=(0, 1, 2)),
        *on(socket, [("socket", "text"), ("socket", {"fileno": -1})], fixed=(0, "fileno")),
        *on(socket, [("socketpair", socket.AF_UNIX, socket.SOCK_STREAM)], fixed=(1,)),
    ]
    for call in calls:
        call.has_sockets = True
    return calls


CALLS = [*clock_calls(), *machine_calls(), *thread_calls(), *file_calls(), *socket_calls()]
