"""Starts the queue's HTTP server."""

import os

from aiohttp import web
from api import create_app
from task_queue import TaskQueue

HOST = os.environ.get("HOST", "127.0.0.1")
PORT = int(os.environ.get("PORT", "3000"))

if __name__ == "__main__":
    web.run_app(
        create_app(TaskQueue()),
        host=HOST,
        port=PORT,
        # A worker that has disconnected must not be given a task.
        handler_cancellation=True,
        # Do not let waiting workers delay a shutdown.
        shutdown_timeout=0.5,
        print=lambda _: print(f"listening on {HOST}:{PORT}", flush=True),
    )
