"""Uses Python's APIs beyond those of the interpreter. Every assertion also holds on Linux."""

import asyncio
import concurrent.futures
import contextlib
import copy
import dataclasses
import errno
import fcntl
import functools
import http.server
import io
import os
import select
import selectors
import shutil
import signal
import socket
import struct
import sys
import tempfile
import threading
import time
import urllib.request
from pathlib import Path

DIRECTORY = Path(sys.argv[1])


@contextlib.contextmanager
def raises(kind, number=None):
    try:
        yield
    except kind as error:
        assert number is None or error.errno == number, error
    else:
        raise AssertionError(f"expected {kind.__name__}")


def connected():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        client = socket.create_connection(listener.getsockname())
        return client, listener.accept()[0]


def in_thread(function, *args):
    thread = threading.Thread(target=function, args=args)
    thread.start()
    return thread


def test_flags_and_options():
    client, server = connected()
    with raises(BlockingIOError):
        server.recv(1, socket.MSG_DONTWAIT)
    server.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("ll", 0, 20_000))
    with raises(BlockingIOError):
        server.recv(1)
    server.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("ll", 0, 0))

    client.sendmsg(iter([b"a", b"b"]))
    assert server.recv(1, socket.MSG_PEEK) == b"a"
    threading.Timer(0.02, client.sendall, [b"cd"]).start()
    assert server.recv(4, socket.MSG_WAITALL) == b"abcd"

    with client.dup() as twin:
        client.close()
        twin.send(b"e")
    assert server.makefile().read() == "e"
    with raises(OSError, errno.EBADF):
        client.recv(1)


def test_blocking_send_waits_for_the_reader():
    client, server = connected()
    counts = []
    sender = in_thread(lambda: (counts.append(client.send(bytes(20 << 20))), client.close()))
    time.sleep(0.05)
    assert not counts
    assert len(server.makefile("rb").read()) == 20 << 20
    sender.join()
    assert counts == [20 << 20]


def test_closing_does_not_interrupt_a_blocked_thread():
    client, server = connected()
    received = []
    reader = in_thread(lambda: received.append(server.recv(1)))
    time.sleep(0.05)
    server.close()
    client.send(b"x")
    reader.join()
    assert received == [b"x"] and client.recv(1) == b""


def test_threads_share_a_buffered_file():
    client, server = connected()
    file = server.makefile("rb")
    lines = []
    readers = [in_thread(lambda: lines.append(file.read(2))) for _ in range(2)]
    time.sleep(0.05)
    client.sendall(b"a\nb\n")
    for reader in readers:
        reader.join()
    assert sorted(lines) == [b"a\n", b"b\n"]


def test_an_ending_thread_closes_its_sockets():
    local = threading.local()
    with socket.create_server(("127.0.0.1", 0)) as listener:
        in_thread(lambda: vars(local).update(own=socket.create_connection(listener.getsockname())))
        assert listener.accept()[0].recv(1) == b""


def test_threads_import_a_module_that_blocks():
    (DIRECTORY / "slow.py").write_text("import time\ntime.sleep(0.02)\nVALUE = 1\n")
    sys.path.append(str(DIRECTORY))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        assert list(pool.map(lambda name: __import__(name).VALUE, ["slow"] * 2)) == [1, 1]


def test_polling():
    client, server = connected()
    assert select.select([server], [client], [], 0) == ([], [client], [])
    poller = select.poll()
    poller.register(server, select.POLLIN)
    assert poller.poll(10) == []
    threading.Timer(0.02, client.send, [b"x"]).start()
    assert poller.poll() == [(server.fileno(), select.POLLIN)]
    with selectors.DefaultSelector() as selector:
        key = selector.register(server, selectors.EVENT_READ | selectors.EVENT_WRITE)
        assert selector.select() == [(key, key.events)]

    if hasattr(select, "epoll"):
        with select.epoll() as poller:
            poller.register(server, select.EPOLLIN)
            assert poller.poll() == [(server.fileno(), select.EPOLLIN)]
            server.close()
            assert poller.poll(0.01) == []


def test_pipes():
    reader, writer = os.pipe()
    threading.Timer(0.02, lambda: (os.write(writer, b"a\n"), os.close(writer))).start()
    with open(reader) as file:
        assert file.read() == "a\n"


def test_http_with_threads():
    (DIRECTORY / "page").write_text("text")
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=DIRECTORY)
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        in_thread(server.serve_forever, 0.02)
        urls = [f"http://localhost:{server.server_port}/page"] * 4
        with concurrent.futures.ThreadPoolExecutor() as pool:
            pages = [response.read() for response in pool.map(urllib.request.urlopen, urls)]
        server.shutdown()
    assert pages == [b"text"] * 4


async def test_streams():
    data = os.urandom(3 << 20)
    (DIRECTORY / "large").write_bytes(data)
    loop = asyncio.get_running_loop()

    async def serve(reader, writer):
        assert await reader.read() == b"request"
        writer.write(data)
        await writer.drain()
        with await asyncio.to_thread(open, DIRECTORY / "large", "rb") as file:
            await loop.sendfile(writer.transport, file)
        writer.close()

    async with await asyncio.start_server(serve, "127.0.0.1", 0) as server:
        address = server.sockets[0].getsockname()
        reader, writer = await asyncio.open_connection("localhost", address[1])
        writer.writelines([b"req", b"uest"])
        writer.write_eof()
        assert await reader.read() == data * 2
        writer.close()
    with raises(ConnectionRefusedError):
        await asyncio.open_connection(*address)


async def test_datagram_protocols():
    loop = asyncio.get_running_loop()
    events = asyncio.Queue()

    class Protocol(asyncio.DatagramProtocol):
        def datagram_received(self, data, _address):
            events.put_nowait(data)

        def error_received(self, error):
            events.put_nowait(error.errno)

    server, _ = await loop.create_datagram_endpoint(Protocol, ("127.0.0.1", 0))
    address = server.get_extra_info("sockname")
    client, _ = await loop.create_datagram_endpoint(Protocol, remote_addr=address)
    client.sendto(b"x")
    assert await events.get() == b"x"
    server.close()
    await asyncio.sleep(0.01)
    client.sendto(b"x")
    assert await events.get() == errno.ECONNREFUSED
    client.close()


async def test_signal_handlers():
    received = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, received.set)
    os.kill(os.getpid(), signal.SIGTERM)
    await received.wait()


def test_files():
    with tempfile.NamedTemporaryFile("w+", dir=DIRECTORY, delete=False) as file:
        file.write("text")
        assert os.path.getsize(file.name) == 0 and isinstance(file.buffer.raw, io.FileIO)
        fcntl.flock(file, fcntl.LOCK_EX)
        with open(file.name) as other, raises(BlockingIOError):
            fcntl.flock(other, fcntl.LOCK_EX | fcntl.LOCK_NB)
    assert abs(os.path.getmtime(file.name) - time.time()) < 10

    (DIRECTORY / "tree/branch").mkdir(parents=True)
    shutil.copy2(file.name, DIRECTORY / "tree/branch/leaf")
    shutil.copytree(DIRECTORY / "tree", DIRECTORY / "copy")
    shutil.rmtree(DIRECTORY / "tree")
    assert [path.read_text() for path in DIRECTORY.rglob("leaf")] == ["text"]
    with raises(ValueError):
        file.write("closed")


def test_hashes_keep_their_meaning():
    class Mixin:
        pass

    class Name(Mixin, str):
        pass

    @dataclasses.dataclass(frozen=True)
    class Point(Mixin):
        x: int

    plain = Mixin()
    assert len({Name("a"), "a", Point(1), Point(1), plain, plain, copy.deepcopy(plain)}) == 4
    assert vars(plain) == {}


def main():
    for name, test in list(globals().items()):
        if name.startswith("test_"):
            print(name, flush=True)
            if coroutine := test():
                asyncio.run(coroutine)
    print("all passed")


main()
