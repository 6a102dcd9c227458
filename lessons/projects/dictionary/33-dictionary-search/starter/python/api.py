"""The HTTP routes: the page and /search for users, and /shards for the other servers."""

from dataclasses import asdict
from pathlib import Path

from aiohttp import web
from aiohttp.typedefs import Handler
from coordinator import search
from index import Index
from peers import Peers, Unavailable
from query import BadQuery, Match, parse_query

PAGE_DIR = Path(__file__).parent / "page"


def create_app(index: Index, peers: Peers) -> web.Application:
    routes = web.RouteTableDef()

    def results(matches: list[Match]) -> web.Response:
        return web.json_response({"server": peers.me, "results": [asdict(m) for m in matches]})

    @routes.get("/search")
    async def search_all(request: web.Request) -> web.Response:
        return results(await search(peers, parse_query(request.query)))

    @routes.get("/shards/{shard:[0-9]{1,9}}/search")
    async def search_one(request: web.Request) -> web.Response:
        shard = int(request.match_info["shard"])
        if not index.holds(shard):
            raise web.HTTPNotFound(reason="This server does not hold that shard")
        return results(index.search(shard, parse_query(request.query)))

    @routes.get("/health")
    async def health(_request: web.Request) -> web.Response:
        return web.json_response(
            {
                "server": peers.me,
                "shards": list(index.definitions),
                "words": index.word_count,
                "shardSearches": index.search_count,
            }
        )

    @routes.get("/")
    @routes.get(r"/{file:page\.(?:css|js)}")
    async def page(request: web.Request) -> web.FileResponse:
        return web.FileResponse(PAGE_DIR / request.match_info.get("file", "index.html"))

    app = web.Application(middlewares=[errors_as_json])
    app.add_routes(routes)
    app.cleanup_ctx.append(peers.connection_pool)
    return app


@web.middleware
async def errors_as_json(request: web.Request, handler: Handler) -> web.StreamResponse:
    try:
        return await handler(request)
    except BadQuery as error:
        return web.json_response({"error": str(error)}, status=400)
    except Unavailable as error:
        print(f"refused a search: {error}", flush=True)
        return web.json_response({"error": str(error)}, status=503)
    except web.HTTPClientError as error:
        return web.json_response({"error": error.reason}, status=error.status)
