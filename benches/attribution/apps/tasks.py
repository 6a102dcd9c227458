"""An application whose handlers are asyncio tasks."""

from __future__ import annotations

import asyncio
import collections
import contextlib
from typing import Any

import redis
import redis.asyncio
import spec

STORE = redis.asyncio.Redis(
    connection_pool=redis.asyncio.BlockingConnectionPool(
        host=spec.CACHE_HOST, max_connections=spec.POOL
    )
)
BLOCKING_STORE = redis.Redis(host=spec.CACHE_HOST)
# The connections and locks that need a running event loop.
SHARED: dict[str, Any] = {}
REPLIES: collections.deque[asyncio.Future[bytes]] = collections.deque()
DETACHED: list[asyncio.Task[None]] = []


async def cache(tag: str) -> None:
    await STORE.set("item", tag)


async def pipeline(tag: str) -> None:
    """Uses a connection that all handlers share."""
    reply = asyncio.get_running_loop().create_future()
    REPLIES.append(reply)
    SHARED["writer"].write(f"*3\r\n$3\r\nSET\r\n$4\r\nitem\r\n${len(tag)}\r\n{tag}\r\n".encode())
    await reply


async def read_replies(reader: asyncio.StreamReader) -> None:
    async for line in reader:
        REPLIES.popleft().set_result(line)


async def query(tag: str) -> None:
    await SHARED["database"].fetch("SELECT id FROM item WHERE note <> $1", tag)


async def transaction(tag: str) -> None:
    async with SHARED["database"].acquire() as connection, connection.transaction():
        await connection.execute("UPDATE item SET note = $1 WHERE id = 1", tag)
        await sleep(tag)
        await connection.fetch("SELECT id FROM item WHERE note = $1", tag)


async def sleep(tag: str) -> None:
    await asyncio.sleep(spec.pause(tag))


async def locked(tag: str) -> None:
    async with SHARED["lock"]:
        await cache(tag)
        await asyncio.wait_for(cache(tag), 5)


async def parallel(tag: str) -> None:
    await asyncio.gather(cache(tag), STORE.mget("item", tag), sleep(tag))


async def group(tag: str) -> None:
    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(cache(tag))
        tasks.create_task(pipeline(tag))


async def offload(tag: str) -> None:
    await asyncio.to_thread(BLOCKING_STORE.set, "item", tag)


async def detach(tag: str) -> None:
    DETACHED.append(asyncio.create_task(cache(tag)))


async def relay(tag: str) -> None:
    async with SHARED["session"].post(f"http://{spec.BACK}/a/{tag}") as response:
        await response.read()


async def handle(path: str) -> None:
    steps, tag = spec.parse(path)
    for step in steps:
        await globals()[step](tag)


async def clean_up(path: str) -> None:
    if spec.DESIGN["cleans_up"]:
        await cache(spec.parse(path)[1])


async def work() -> None:
    while spec.DESIGN["has_worker"]:
        await asyncio.sleep(0.013)
        await locked(spec.WORKER_TAG)


async def serve_streams() -> None:
    async def converse(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.suppress(asyncio.IncompleteReadError):
            while True:
                path = (await reader.readuntil(b"\r\n\r\n")).split()[1].decode()
                await handle(path)
                writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}")
                await clean_up(path)

    await (await asyncio.start_server(converse, "0.0.0.0", spec.PORT)).serve_forever()


async def serve_aiohttp() -> None:
    from aiohttp import web

    async def view(request: Any) -> Any:
        await handle(request.path)
        return web.json_response({})

    app = web.Application()
    app.router.add_post("/{path:.*}", view)
    runner = web.AppRunner(app)
    await runner.setup()
    await web.TCPSite(runner, "0.0.0.0", spec.PORT).start()
    await asyncio.Event().wait()


async def serve_fastapi(has_middleware: bool = False) -> None:
    import fastapi
    import uvicorn

    async def view(path: str) -> Any:
        await handle(path)
        cleanup = fastapi.BackgroundTasks()
        cleanup.add_task(clean_up, path)
        return fastapi.Response("{}", background=cleanup)

    async def middleware(request: Any, call_next: Any) -> Any:
        return await call_next(request)

    app = fastapi.FastAPI()
    app.post("/{path:path}")(view)
    if has_middleware:
        app.middleware("http")(middleware)
    await uvicorn.Server(uvicorn.Config(app, "0.0.0.0", spec.PORT, log_level="warning")).serve()


async def serve_fastapi_middleware() -> None:
    await serve_fastapi(has_middleware=True)


async def main() -> None:
    reader, SHARED["writer"] = await asyncio.open_connection(spec.CACHE_HOST, 6379)
    SHARED["lock"] = asyncio.Lock()
    if spec.DESIGN["has_database"]:
        import asyncpg

        SHARED["database"] = await asyncpg.create_pool(
            spec.DATABASE_URL, min_size=1, max_size=spec.POOL
        )
    if spec.DESIGN["has_relay"]:
        import aiohttp

        SHARED["session"] = aiohttp.ClientSession(connector=aiohttp.TCPConnector(limit=spec.POOL))

    serve = globals()[f"serve_{spec.DESIGN['server'].removesuffix('_uvloop')}"]
    await asyncio.gather(serve(), work(), read_replies(reader))


if spec.DESIGN["server"].endswith("_uvloop"):
    import uvloop

    uvloop.run(main())
else:
    asyncio.run(main())
