"""Serves `POST /NAME` by sending `GET /NAME` to a peer, on one of several kinds of server.

Its arguments are that kind and the peer's address. A worker sends `GET /background` meanwhile.
"""

import asyncio
import http.server
import socket
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

RESPONSE = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}"
HELPERS = ThreadPoolExecutor(2)


def call(path):
    with socket.create_connection((sys.argv[2], 8000)) as link:
        link.sendall(f"GET {path} HTTP/1.1\r\n\r\n".encode())
        link.recv(1024)


def handle(path):
    call(path)
    time.sleep(sum(path.encode()) % 7 / 1000)
    HELPERS.submit(call, path).result()


def work():
    while True:
        time.sleep(0.02)
        HELPERS.submit(call, "/background").result()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        self.wfile.write(RESPONSE)

    def do_POST(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if sys.argv[2:]:
            handle(self.path)
        self.wfile.write(RESPONSE)


def serve_threads():
    http.server.ThreadingHTTPServer.request_queue_size = 64
    http.server.ThreadingHTTPServer(("", 8000), Handler).serve_forever()


def serve_pool():
    def respond(link, path):
        with link:
            handle(path)
            link.sendall(RESPONSE.replace(b"OK", b"OK\r\nConnection: close"))

    pool = ThreadPoolExecutor(2)
    listener = socket.create_server(("", 8000))
    while True:
        link = listener.accept()[0]
        if head := link.recv(1024):
            pool.submit(respond, link, head.split()[1].decode())


async def fetch(path, slots):
    async with slots:
        reader, writer = await asyncio.open_connection(sys.argv[2], 8000)
        writer.write(f"GET {path} HTTP/1.1\r\n\r\n".encode())
        await reader.read(1024)
        writer.close()


async def run_tasks():
    slots = asyncio.Semaphore(2)

    async def converse(reader, writer):
        while head := await reader.read(1024):
            path = head.split()[1].decode()
            await asyncio.gather(fetch(path, slots), asyncio.wait_for(fetch(path, slots), 9))
            await asyncio.shield(asyncio.get_running_loop().run_in_executor(HELPERS, call, path))
            if sys.version_info >= (3, 11):
                async with asyncio.TaskGroup() as group:
                    group.create_task(fetch(path, slots))
            writer.write(RESPONSE)

    await asyncio.start_server(converse, "0.0.0.0", 8000)
    while True:
        await asyncio.sleep(0.02)
        await fetch("/background", slots)


def serve_tasks():
    asyncio.run(run_tasks())


if sys.argv[2:]:
    threading.Thread(target=work).start()
globals()["serve_" + sys.argv[1]]()
