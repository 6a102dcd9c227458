"""The HTTP routes. Each one validates a request, calls the queue and builds the response."""

import asyncio
import secrets

from aiohttp import web
from aiohttp.typedefs import Handler
from task import StaleLease, Task, now_ms
from task_queue import TaskQueue
from validation import Body, integer, read_body, string, strings

LEASE_MS = 30_000  # For workers that do not request a duration.
WAIT_MAX_MS = 60_000
POLL_MS = 100


def create_app(queue: TaskQueue) -> web.Application:
    routes = web.RouteTableDef()

    def stats() -> dict[str, int]:
        counts = {"pending": 0, "processing": 0, "completed": 0, "failed": 0}
        for task in queue.tasks.values():
            counts[task.status] += 1
        return counts

    def find_task(request: web.Request) -> Task:
        task = queue.tasks.get(request.match_info["id"])
        if task is None:
            raise web.HTTPNotFound(reason="Task not found")
        return task

    async def read_report(request: web.Request) -> tuple[Task, int, Body]:
        body = await read_body(request)
        task = find_task(request)
        if "lease" not in body:
            raise web.HTTPPreconditionRequired(reason="Lease required")
        return task, integer(body, "lease", 0), body

    @routes.post("/task")
    async def enqueue(request: web.Request) -> web.Response:
        body = await read_body(request)
        if not string(body, "type", "") or body.get("payload") is None:
            raise web.HTTPBadRequest(reason="type and payload required")
        task = queue.enqueue(
            Task(
                id=f"task-{now_ms()}-{secrets.token_hex(4)}",
                type=body["type"],
                payload=body["payload"],
                created_at=now_ms(),
                priority=integer(body, "priority", 1),
                max_retries=integer(body, "maxRetries", 3, minimum=1),
                idempotency_key=request.headers.get("Idempotency-Key") or None,
            )
        )
        response = {"taskId": task.id, "message": "Task enqueued", "stats": stats()}
        return web.json_response(response, status=202)

    @routes.get("/dequeue", allow_head=False)
    @routes.post("/dequeue")
    async def dequeue(request: web.Request) -> web.Response:
        body = await read_body(request)
        worker_id = string(body, "workerId", "anonymous")
        lease_ms = integer(body, "leaseMs", LEASE_MS, minimum=1)
        types = strings(body, "types")
        deadline = now_ms() + min(integer(body, "waitMs", 0), WAIT_MAX_MS)
        # Long polling: hold the request open, so that idle workers do not flood the network.
        while (task := queue.dequeue(worker_id, lease_ms, types)) is None:
            if now_ms() >= deadline:
                return web.Response(status=204)
            await asyncio.sleep(POLL_MS / 1000)
        return web.json_response(task.to_json())

    @routes.post("/heartbeat/{id}")
    async def heartbeat(request: web.Request) -> web.Response:
        task, token, _ = await read_report(request)
        queue.heartbeat(task, token)
        return web.json_response({"expiresAt": task.lease and task.lease.expires_at})

    @routes.post("/complete/{id}")
    async def complete(request: web.Request) -> web.Response:
        task, token, body = await read_report(request)
        queue.complete(task, token, body.get("result"))
        return web.json_response({"status": task.status})

    @routes.post("/fail/{id}")
    async def fail(request: web.Request) -> web.Response:
        task, token, body = await read_report(request)
        queue.fail(task, token, string(body, "error", "unknown error"))
        return web.json_response({"status": task.status, "retries": task.retries})

    @routes.get("/task/{id}")
    async def get_task(request: web.Request) -> web.Response:
        return web.json_response(find_task(request).to_json())

    @routes.get("/stats")
    async def get_stats(_: web.Request) -> web.Response:
        return web.json_response(stats())

    @routes.get("/dlq")
    async def get_dead_letters(_: web.Request) -> web.Response:
        tasks = [task.to_json() for task in queue.tasks.values() if task.status == "failed"]
        return web.json_response({"total": len(tasks), "tasks": tasks})

    app = web.Application(middlewares=[errors_as_json])
    app.add_routes(routes)
    return app


@web.middleware
async def errors_as_json(request: web.Request, handler: Handler) -> web.StreamResponse:
    if request.match_info.http_exception:
        return web.json_response({"error": "Not found"}, status=404)
    try:
        return await handler(request)
    except StaleLease:
        return web.json_response({"error": "Stale lease"}, status=409)
    except web.HTTPRequestEntityTooLarge:
        return web.json_response({"error": "Body too large"}, status=413)
    except web.HTTPError as error:
        return web.json_response({"error": error.reason}, status=error.status)
