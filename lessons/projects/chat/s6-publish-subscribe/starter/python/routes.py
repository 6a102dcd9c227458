"""The plain HTTP routes: the chat page and a status report."""

from pathlib import Path

from aiohttp import web
from aiohttp.typedefs import Handler

from room import rooms

PAGE_FILES = {path.name: path for path in (Path(__file__).parent / "page").iterdir()}


def create_app() -> web.Application:
    app = web.Application(middlewares=[json_errors])
    app.router.add_get("/status", status)
    app.router.add_get("/", page)
    for name in PAGE_FILES:
        app.router.add_get(f"/{name}", page)
    return app


async def status(request: web.Request) -> web.Response:
    report = [
        {"room": room.name, "messages": len(room.messages), "subscribers": len(room.subscribers)}
        for room in rooms.values()
    ]
    return web.json_response({"status": "ok", "rooms": report})


async def page(request: web.Request) -> web.FileResponse:
    return web.FileResponse(PAGE_FILES[request.path[1:] or "index.html"])


@web.middleware
async def json_errors(request: web.Request, handler: Handler) -> web.StreamResponse:
    try:
        return await handler(request)
    except (web.HTTPNotFound, web.HTTPMethodNotAllowed):
        return web.json_response({"error": "Not found"}, status=404)
