"""The HTTP routes. They validate each request and pass it to the store."""

import json
import traceback
from collections.abc import AsyncIterator
from functools import lru_cache
from typing import Any

from aiohttp import web
from aiohttp.typedefs import Handler

import peers
from base import Store
from config import HOST, MEMBERS, NODE_ID, PORT, log
from ring import Ring

MAX_BODY = 1024 * 1024
# A message between servers wraps a value, and escaping can make that value longer.
MAX_MESSAGE = 8 * MAX_BODY
MAX_SERVERS = 100

STORE = web.AppKey("store", Store)
routes = web.RouteTableDef()


@routes.get("/key/{key:[^/]*}", allow_head=False)
@routes.put("/key/{key:[^/]*}")
@routes.delete("/key/{key:[^/]*}")
async def key_route(request: web.Request) -> web.Response:
    key = request.match_info["key"]
    consistency = request.query.get("consistency", "eventual")
    if not key:
        raise web.HTTPBadRequest(reason="Invalid key")
    if consistency not in ("eventual", "strong"):
        raise web.HTTPBadRequest(reason="Invalid consistency")
    value = await read_json(request, MAX_BODY) if request.method == "PUT" else None
    reply = await request.app[STORE].handle(
        {"method": request.method, "key": key, "value": value, "consistency": consistency}
    )
    return web.json_response(reply["body"], status=reply["status"])


@routes.get("/keys")
@routes.get("/status")
async def status_route(request: web.Request) -> web.Response:
    store = request.app[STORE]
    keys = store.local_keys()
    status = {"nodeId": NODE_ID, **store.status()} if request.path == "/status" else {}
    return web.json_response({**status, "totalKeys": len(keys), "keys": keys})


@routes.get("/partition/{key}")
@routes.post("/partition/{key}")
async def partition_route(request: web.Request) -> web.Response:
    """Looks up a key's owner in this cluster (GET), or in a given list of servers (POST)."""
    key = request.match_info["key"]
    servers = await read_json(request, MAX_BODY) if request.method == "POST" else list(MEMBERS)
    is_list = isinstance(servers, list) and 0 < len(servers) <= MAX_SERVERS
    if not is_list or not all(isinstance(server, str) for server in servers):
        raise web.HTTPBadRequest(reason="Invalid server list")
    return web.json_response({"key": key, "owner": ring_of(*servers).owner(key)})


@routes.post("/internal/{name}")
async def internal_route(request: web.Request) -> web.Response:
    handler = peers.handlers.get(request.match_info["name"])
    if handler is None:
        raise web.HTTPNotFound()
    return web.json_response(await handler(await read_json(request, MAX_MESSAGE)))


def serve(store: Store) -> None:
    async def lifetime(_: web.Application) -> AsyncIterator[None]:
        await store.start()
        log(f"listening on {HOST}:{PORT}")
        yield
        await peers.session().close()

    app = web.Application(middlewares=[json_errors], client_max_size=MAX_MESSAGE)
    app[STORE] = store
    app.add_routes(routes)
    app.cleanup_ctx.append(lifetime)
    web.run_app(app, host=HOST, port=PORT, print=None)


@lru_cache(maxsize=8)
def ring_of(*servers: str) -> Ring:
    return Ring(list(servers))


async def read_json(request: web.Request, limit: int) -> Any:
    body = await request.read()
    if len(body) > limit:
        raise web.HTTPRequestEntityTooLarge(limit, len(body))
    try:
        value = json.loads(body)
        json.dumps(value, allow_nan=False)  # Python's parser accepts NaN, which is not JSON.
    except (ValueError, RecursionError):
        raise web.HTTPBadRequest(reason="Invalid JSON") from None
    return value


@web.middleware
async def json_errors(request: web.Request, handler: Handler) -> web.StreamResponse:
    try:
        return await handler(request)
    except (web.HTTPNotFound, web.HTTPMethodNotAllowed):
        status, text = 404, "Not found"
    except web.HTTPRequestEntityTooLarge:
        status, text = 413, "Body too large"
    except web.HTTPException as error:
        status, text = error.status, error.reason
    except ConnectionError:
        status, text = 400, "Incomplete request"
    except Exception:  # noqa: BLE001
        traceback.print_exc()
        status, text = 500, "Internal error"
    return web.json_response({"error": text}, status=status)
