"""The HTTP server, with the routes for Raft's RPCs and for the node's status."""

import asyncio
from collections.abc import Iterable
from typing import Any

from aiohttp import web
from aiohttp.typedefs import Handler

from config import HOST, MEMBERS, PORT
from messages import is_append_request, is_vote_request
from node import Node

# An AppendEntries request carries a batch of entries, so it can be much larger than one value.
BODY_BYTES_MAX = 8 * 1024 * 1024


async def serve(node: Node, routes: Iterable[web.AbstractRouteDef] = ()) -> None:
    """Runs the node until the process ends."""

    async def status(_: web.Request) -> web.Response:
        return web.json_response(
            {"id": node.id, "state": node.state, "term": node.term, "leader": node.leader}
        )

    async def request_vote(request: web.Request) -> web.Response:
        body = await read_json(request)
        if not is_vote_request(body) or body["candidateId"] not in MEMBERS:
            raise web.HTTPBadRequest(reason="Invalid request")
        return web.json_response(node.receive_vote_request(body))

    async def append_entries(request: web.Request) -> web.Response:
        body = await read_json(request)
        if not is_append_request(body) or body["leaderId"] not in MEMBERS:
            raise web.HTTPBadRequest(reason="Invalid request")
        return web.json_response(node.receive_append_request(body))

    app = web.Application(middlewares=[json_errors], client_max_size=BODY_BYTES_MAX)
    app.router.add_get("/status", status)
    app.router.add_post("/raft/request-vote", request_vote)
    app.router.add_post("/raft/append-entries", append_entries)
    app.add_routes(routes)
    runner = web.AppRunner(app, access_log=None)
    await runner.setup()
    try:
        await web.TCPSite(runner, HOST, PORT).start()
        print(f"{node.id} listens on {HOST}:{PORT} in term {node.term}", flush=True)
        node.start()
        await asyncio.Event().wait()
    finally:
        await runner.cleanup()
        await node.rpc.session.close()


async def read_json(request: web.Request) -> Any:
    try:
        return await request.json()
    except (ValueError, LookupError, RecursionError):
        raise web.HTTPBadRequest(reason="Invalid JSON") from None


@web.middleware
async def json_errors(request: web.Request, handler: Handler) -> web.StreamResponse:
    try:
        return await handler(request)
    except (web.HTTPNotFound, web.HTTPMethodNotAllowed):
        return web.json_response({"error": "Not found"}, status=404)
    except web.HTTPRequestEntityTooLarge:
        return web.json_response({"error": "Body too large"}, status=413)
    except web.HTTPClientError as error:
        return web.json_response({"error": error.reason}, status=error.status)
