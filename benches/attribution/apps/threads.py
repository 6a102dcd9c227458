"""An application whose handlers run on threads, processes or greenlets."""

from __future__ import annotations

import spec

if spec.DESIGN["server"] == "gevent":
    from gevent import monkey

    monkey.patch_all()

import functools
import os
import socket
import threading
import time
import urllib.request
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import redis

STORE = redis.Redis(
    connection_pool=redis.BlockingConnectionPool(host=spec.CACHE_HOST, max_connections=spec.POOL)
)
HELPERS = ThreadPoolExecutor(spec.POOL)
LOCK = threading.Lock()


@functools.cache
def database(_process: int) -> Any:
    from psycopg_pool import ConnectionPool

    return ConnectionPool(spec.DATABASE_URL, min_size=spec.POOL, open=True)


def cache(tag: str) -> None:
    STORE.set("item", tag)


def pipeline(tag: str) -> None:
    STORE.pipeline().mget("item", tag).set("item", tag).execute()


def query(tag: str) -> None:
    with database(os.getpid()).connection() as connection:
        connection.execute("SELECT id FROM item WHERE note <> %s", [tag])


def transaction(tag: str) -> None:
    with database(os.getpid()).connection() as connection:
        connection.execute("UPDATE item SET note = %s WHERE id = 1", [tag])
        sleep(tag)
        connection.execute("SELECT id FROM item WHERE note = %s", [tag])


def sleep(tag: str) -> None:
    time.sleep(spec.pause(tag))


def locked(tag: str) -> None:
    with LOCK:
        cache(tag)
        cache(tag)


def parallel(tag: str) -> None:
    list(HELPERS.map(cache, [tag, tag]))


def offload(tag: str) -> None:
    HELPERS.submit(cache, tag).result()


def detach(tag: str) -> None:
    threading.Timer(spec.pause(tag), cache, [tag]).start()


def relay(tag: str) -> None:
    urllib.request.urlopen(f"http://{spec.BACK}/a/{tag}", b"").close()


def handle(path: str) -> None:
    steps, tag = spec.parse(path)
    for step in steps:
        globals()[step](tag)


def clean_up(path: str) -> None:
    if spec.DESIGN["cleans_up"]:
        cache(spec.parse(path)[1])


def work() -> None:
    while True:
        time.sleep(0.013)
        HELPERS.submit(cache, spec.WORKER_TAG).result()


def wsgi(environ: dict[str, Any], start_response: Callable[..., object]) -> Iterator[bytes]:
    handle(environ["PATH_INFO"])
    start_response("200 OK", [("Content-Length", "2")])
    yield b"{}"
    clean_up(environ["PATH_INFO"])


def serve_standard_library() -> None:
    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_POST(self) -> None:
            handle(self.path)
            self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}")
            clean_up(self.path)

    ThreadingHTTPServer.request_queue_size = 64
    ThreadingHTTPServer(("", spec.PORT), Handler).serve_forever()


def serve_dispatcher() -> None:
    def respond(link: socket.socket, path: str) -> None:
        with link:
            handle(path)
            link.sendall(b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 2\r\n\r\n{}")
        clean_up(path)

    workers = ThreadPoolExecutor(spec.POOL + 1)
    listener = socket.create_server(("", spec.PORT), backlog=64)
    while True:
        link = listener.accept()[0]
        if head := link.recv(4096):
            workers.submit(respond, link, head.split()[1].decode())


def serve_django() -> None:
    from django.conf import settings
    from django.core.management import execute_from_command_line
    from django.http import JsonResponse
    from django.urls import re_path

    def view(request: Any) -> Any:
        handle(request.path)
        return JsonResponse({})

    settings.configure(ROOT_URLCONF=(re_path("", view),), ALLOWED_HOSTS=["*"])
    execute_from_command_line(["", "runserver", "--noreload", f"0:{spec.PORT}"])


def serve_gunicorn(**options: object) -> None:
    from gunicorn.app.base import BaseApplication

    class Server(BaseApplication):
        def load_config(self) -> None:
            for name, value in {"bind": f"0.0.0.0:{spec.PORT}", **options}.items():
                self.cfg.set(name, value)

        def load(self) -> object:
            start_worker()
            return wsgi

    Server().run()


def serve_waitress() -> None:
    import waitress

    waitress.serve(wsgi, port=spec.PORT, threads=spec.POOL + 1)


def serve_waitress_flask() -> None:
    import flask
    import waitress

    app = flask.Flask(__name__)

    @app.post("/<path:path>")
    def view(path: str) -> Any:
        handle(path)
        response = flask.jsonify({})
        response.call_on_close(lambda: clean_up(path))
        return response

    waitress.serve(app, port=spec.PORT, threads=spec.POOL + 1)


def serve_fastapi() -> None:
    import fastapi
    import uvicorn

    app = fastapi.FastAPI()
    app.post("/{path:path}", response_model=None)(handle)
    uvicorn.run(app, host="0.0.0.0", port=spec.PORT, log_level="warning")


def serve_gevent() -> None:
    from gevent.pywsgi import WSGIServer

    WSGIServer(("", spec.PORT), wsgi).serve_forever()


def start_worker() -> None:
    if spec.DESIGN["has_worker"]:
        threading.Thread(target=work, daemon=True).start()


if spec.DESIGN["server"] == "gunicorn_sync":
    serve_gunicorn(workers=spec.POOL + 1)
elif spec.DESIGN["server"] == "gunicorn_threads":
    serve_gunicorn(workers=2, threads=spec.POOL + 1)
else:
    start_worker()
    globals()[f"serve_{spec.DESIGN['server']}"]()
