"""The HTTP routes. The server keeps no state, so it can restart at any time."""

from pathlib import Path

from aiohttp import web
from aiohttp.typedefs import Handler
from frontier import Frontier
from graph import Graph
from retry import Unavailable
from urls import MAX_URL_LENGTH, normalize
from work_queue import WorkQueue

PAGE = Path(__file__).with_name("index.html")
MAX_REQUEST_BYTES = 16 * 1024


def create_app(queue: WorkQueue, frontier: Frontier, graph: Graph) -> web.Application:
    routes = web.RouteTableDef()

    @routes.get("/")
    async def page(_: web.Request) -> web.StreamResponse:
        return web.FileResponse(PAGE)

    @routes.post("/crawl")
    async def crawl(request: web.Request) -> web.Response:
        # Otherwise any site that is open in the user's browser could start a crawl.
        if request.headers.get("Sec-Fetch-Site", "same-origin") != "same-origin":
            return error(403, "requests from other sites are not allowed")
        try:
            body = await request.json()
        except web.HTTPRequestEntityTooLarge:
            return error(400, f"the body is larger than {MAX_REQUEST_BYTES} bytes")
        except (ValueError, LookupError, RecursionError):
            return error(400, "the body is not valid JSON")
        link = body.get("url") if isinstance(body, dict) else None
        url = normalize(link) if isinstance(link, str) else None
        if not url:
            return error(400, f"url must be an http:// URL of at most {MAX_URL_LENGTH} characters")
        await frontier.add([url])
        return web.json_response({"url": url}, status=202)

    @routes.get("/status")
    async def status(_: web.Request) -> web.Response:
        stats = await queue.stats()
        return web.json_response(
            {
                "words": await graph.size(),
                "waiting": stats["pending"],
                "active": stats["processing"],
                "done": stats["completed"],
                "failed": stats["failed"],
            }
        )

    @routes.get("/synonyms")
    async def synonyms(request: web.Request) -> web.Response:
        word = request.query.get("word")
        if not word:
            return error(400, "the query parameter word is required")
        found = await graph.synonyms(word)
        if found is None:
            return error(404, f"no entry for {word}")
        return web.json_response({"word": word, "synonyms": found})

    @routes.get("/graph")
    async def whole_graph(_: web.Request) -> web.Response:
        return web.json_response({"graph": await graph.entries()})

    app = web.Application(client_max_size=MAX_REQUEST_BYTES, middlewares=[report_errors])
    app.add_routes(routes)
    return app


@web.middleware
async def report_errors(request: web.Request, handler: Handler) -> web.StreamResponse:
    try:
        return await handler(request)
    except Unavailable as cause:
        return error(503, str(cause))
    except web.HTTPException as cause:
        return error(cause.status, cause.reason)


def error(status: int, message: str) -> web.Response:
    return web.json_response({"error": message}, status=status)
