"""The chat server: reads frames from each WebSocket and passes them to their handlers."""

import os

from aiohttp import web

import handlers
import members
from connection import Connection
from frame import Handler, dispatch
from routes import create_app

HOST = os.environ.get("HOST", "127.0.0.1")
PORT = int(os.environ.get("PORT", "8080"))

HANDLERS: dict[str, Handler] = {
    "hello": members.hello,
    "ping": members.ping,
    "presence": members.presence,
    "leave": members.leave,
    "typing": members.ignore,
    "join": handlers.join,
    "message": handlers.post,
    "history": handlers.history,
}


async def serve(request: web.Request) -> web.WebSocketResponse:
    connection = await Connection.accept(request)
    members.connected(connection)
    try:
        async for text in connection.receive():
            dispatch(HANDLERS, connection, text)
    finally:
        members.disconnected(connection)
        connection.close()
    return connection.socket


if __name__ == "__main__":
    app = create_app()
    app.router.add_get("/ws", serve)
    print(f"listening on http://{HOST}:{PORT}", flush=True)
    # Open WebSockets never finish by themselves, so do not wait long for them on Ctrl-C.
    web.run_app(app, host=HOST, port=PORT, print=None, shutdown_timeout=0.5)
