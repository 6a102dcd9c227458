"""The HTTP routes."""

import asyncio
import json
from dataclasses import asdict, replace
from pathlib import Path

from aiohttp import web
from aiohttp.typedefs import Handler
from archive import Unavailable
from ingest import Ingest
from query import LIMIT_MAX
from search import search
from segment import Line
from store import Store
from timestamps import format_time
from validation import BadRequest, read_batch, read_query

BODY_BYTES_MAX = 2 * 1024 * 1024  # Enough for a full batch in which JSON escapes every byte.
TAILS_MAX = 64  # Further ones get status 503.
TAIL_POLL_S = 0.2


def create_app(store: Store) -> web.Application:
    routes = web.RouteTableDef()
    ingest = Ingest(store)
    tails = asyncio.Semaphore(TAILS_MAX)

    @routes.get("/")
    async def get_page(_: web.Request) -> web.FileResponse:
        return web.FileResponse(Path(__file__).with_name("index.html"))

    @routes.post("/batch")
    async def post_batch(request: web.Request) -> web.Response:
        position = ingest.accept(*read_batch(await request.read()))
        return web.json_response({"position": asdict(position) if position else None})

    @routes.get("/search")
    async def get_search(request: web.Request) -> web.Response:
        page = await search(store, read_query(request.query))
        cursor = None if page.next is None else str(page.next)
        return web.json_response({"lines": [to_json(line) for line in page.lines], "next": cursor})

    # A live tail is a search that never ends. A slow reader only falls behind, so nothing is
    # buffered for it. A browser that reconnects sends the ID of the last event that it received.
    @routes.get("/tail", allow_head=False)
    async def get_tail(request: web.Request) -> web.StreamResponse:
        after = request.headers.get("Last-Event-ID") or request.query.get("after")
        query = read_query({**request.query, "after": after or str(store.active.last)})
        if tails.locked():
            raise Unavailable(f"{TAILS_MAX} live tails are already open")
        response = web.StreamResponse(headers={"Content-Type": "text/event-stream"})
        async with tails:
            await response.prepare(request)
            try:
                await response.write(f"id: {query.after}\n\n".encode())
                while True:
                    end = max(query.after, store.active.last)
                    page = await search(store, replace(query, limit=LIMIT_MAX))
                    for line in page.lines:
                        event = f"id: {line.number}\ndata: {json.dumps(to_json(line))}\n\n"
                        await response.write(event.encode())
                        end = max(end, line.number)
                    query = replace(query, after=end if page.next is None else page.next)
                    await asyncio.sleep(TAIL_POLL_S if page.next is None else 0)
            except (Unavailable, ConnectionError):
                return response

    @routes.get("/stats")
    async def get_stats(_: web.Request) -> web.Response:
        waiting = len(store.waiting)
        archived = len(store.sealed) - waiting
        stats = {"lines": store.active.last, "archived": archived, "waiting": waiting}
        return web.json_response(stats)

    app = web.Application(middlewares=[errors_as_json], client_max_size=BODY_BYTES_MAX)
    app.add_routes(routes)
    return app


def to_json(line: Line) -> dict[str, str]:
    return {"host": line.host, "time": format_time(line.time), "text": line.text}


@web.middleware
async def errors_as_json(request: web.Request, handler: Handler) -> web.StreamResponse:
    try:
        return await handler(request)
    except BadRequest as error:
        return web.json_response({"error": str(error)}, status=400)
    except Unavailable as error:
        return web.json_response({"error": str(error)}, status=503)
    except web.HTTPRequestEntityTooLarge:
        return web.json_response({"error": f"the body exceeds {BODY_BYTES_MAX} bytes"}, status=413)
    except web.HTTPError as error:
        return web.json_response({"error": error.reason}, status=error.status)
