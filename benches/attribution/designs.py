"""Draws applications, and writes their cluster files."""

from __future__ import annotations

import random
from typing import Any

# The command and the servers of each runtime.
RUNTIMES = {
    "threads": (
        "python3 threads.py",
        [
            "standard_library",
            "waitress_flask",
            "fastapi",
            "django",
            "gunicorn_sync",
            "gunicorn_threads",
            "dispatcher",
            "gevent",
            "waitress",
        ],
    ),
    "asyncio": (
        "python3 tasks.py",
        ["aiohttp", "fastapi_uvloop", "streams", "fastapi_middleware", "fastapi", "aiohttp_uvloop"],
    ),
    "node": (
        "node callbacks.js",
        ["express", "express_redis", "fastify", "chains_redis", "chains", "fastify_redis"],
    ),
    "go": ("./goroutines", ["standard_library"]),
}
ROUTES = "abc"
# The weights of the steps of a handler.
STEPS = {
    "cache": 8,
    "sleep": 8,
    "pipeline": 3,
    "locked": 3,
    "parallel": 2,
    "offload": 2,
    "detach": 1,
}
DATABASE_STEPS = {"query": 6, "transaction": 4}
# The steps that an application lacks.
MISSING_STEPS = {"go": {"pipeline", "parallel", "offload", *DATABASE_STEPS}}


def draw_service(
    draw: random.Random, runtime: str, server: str, **features: bool
) -> dict[str, Any]:
    weights = {
        **STEPS,
        **({"group": 2} if runtime == "asyncio" else {}),
        **(DATABASE_STEPS if features["has_database"] else {}),
        **({"relay": 5} if features["has_relay"] else {}),
    }
    names = [name for name in weights if name not in MISSING_STEPS.get(runtime, ())]
    routes = {
        route: draw.choices(names, [weights[name] for name in names], k=draw.randint(3, 6))
        for route in ROUTES
    }
    return {
        "runtime": runtime,
        "server": server,
        "pool": draw.randint(1, 3),
        "has_worker": draw.random() < 1 / 2,
        "cleans_up": draw.random() < 1 / 4,
        "routes": routes,
        **features,
    }


def draw_application(seed: int, runtime: str, number: int) -> dict[str, Any]:
    """Returns the design of each service. `number` selects the server of the front one."""
    draw = random.Random(f"{seed} {runtime} {number}")
    servers = RUNTIMES[runtime][1]
    server = servers[number % len(servers)]
    has_database = runtime != "go" and draw.random() < 1 / 2
    has_relay = draw.random() < 1 / 3

    front = draw_service(draw, runtime, server, has_database=has_database, has_relay=has_relay)
    if not has_relay:
        return {"app": front}
    back = draw_service(draw, runtime, draw.choice(servers), has_database=False, has_relay=False)
    return {"app": front, "back": back}


def cluster_file(design: dict[str, Any] | None) -> str:
    """Returns the cluster file of a design, or else an idle one with the same nodes."""
    nodes = {name: 'run = "exec sleep 1000"' for name in ["cache", "db", "back"]}
    nodes["app"] = 'port = 8000, run = "exec python3 -m http.server 8000"'
    if design:
        nodes["cache"] = 'use = "redis"'
        database = "none"
        if design["app"]["has_database"]:
            table = "CREATE TABLE IF NOT EXISTS item AS SELECT 1 AS id, $$$$::text AS note"
            create = f"psql -h {{ip}} -U postgres -c '{table}'"
            nodes["db"] = f'use = "postgres", healthcheck = "{create}"'
            database = "{db}"

        for role, service in design.items():
            command = f"{RUNTIMES[service['runtime']][0]} {role} {{cache}} {database}"
            nodes[role] = (
                f"{'port' if role == 'app' else 'peer_port'} = 8000, "
                f'depends_on = ["cache", "db"], run = "exec {command} {{back.ip}}:8000"'
            )

    lines = ['check = "true"']
    lines += [f"nodes.{name} = {{ {node} }}" for name, node in nodes.items()]
    for route in ROUTES:
        status = 200 if design else 501
        lines.append(f'operations.{route}.args = {{ number = "unique-number" }}')
        lines.append(f'http.{route} = {{ ask = "POST /{route}/{{number}}", {status} = {{}} }}')
    return "\n".join(lines) + "\n"
