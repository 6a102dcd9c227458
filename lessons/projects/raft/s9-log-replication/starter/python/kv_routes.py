"""The routes for clients. A follower forwards the commands that it cannot execute to the leader."""

import json
from typing import Any

from aiohttp import web

from api import read_json
from commands import (
    COMMIT_TIMEOUT,
    Command,
    LostLeadership,
    NotLeader,
    OutcomeUnknown,
    Store,
    is_command,
)
from log_node import LogNode

# Slightly longer than the leader's own timeout, so that its response can still arrive.
FORWARD_TIMEOUT = COMMIT_TIMEOUT + 0.2
# A full batch of the largest commands must fit into one AppendEntries request.
COMMAND_BYTES_MAX = 64 * 1024
UNKNOWN = 504, {"error": "Not committed in time", "outcome": "unknown"}


def kv_routes(node: LogNode, store: Store) -> list[web.RouteDef]:
    async def execute(command: Command, may_forward: bool) -> tuple[int, Any]:
        try:
            result = await store.execute(command)
        except NotLeader:
            if not may_forward or not node.leader:
                return 503, {"error": "No leader; try again"}
            # Never retry here: without a response, the leader may still execute the command.
            response = await node.rpc.post(node.leader, "/raft/forward", command, FORWARD_TIMEOUT)
            return response or UNKNOWN
        except LostLeadership:
            return 409, {"error": "Lost leadership"}
        except OutcomeUnknown:
            return UNKNOWN
        except NotImplementedError:
            return 501, {"error": "Not implemented"}
        if not result.ok and result.value is None:
            return 404, {"error": "Key not found"}
        if not result.ok:
            return 412, {"error": "Value differs", "value": result.value}
        if command["type"] == "DELETE":
            return 200, {"key": command["key"], "deleted": True}
        return 200, {"key": command["key"], "value": result.value}

    async def respond(command: Any, may_forward: bool = True) -> web.Response:
        if not is_command(command):
            raise web.HTTPBadRequest(reason="Invalid key or value")
        if len(json.dumps(command)) > COMMAND_BYTES_MAX:
            return web.json_response({"error": "Body too large"}, status=413)
        status, body = await execute(command, may_forward)
        return web.json_response(body, status=status)

    async def from_body(request: web.Request, kind: str, *fields: str) -> web.Response:
        body = await read_json(request)
        given = body if isinstance(body, dict) else {}
        return await respond({"type": kind, **{field: given.get(field) for field in fields}})

    async def read(request: web.Request) -> web.Response:
        return await respond({"type": "GET", "key": request.match_info["key"]})

    async def write(request: web.Request) -> web.Response:
        return await from_body(request, "SET", "key", "value")

    async def delete(request: web.Request) -> web.Response:
        return await respond({"type": "DELETE", "key": request.match_info["key"]})

    async def compare_and_set(request: web.Request) -> web.Response:
        return await from_body(request, "CAS", "key", "from", "to")

    async def forwarded(request: web.Request) -> web.Response:
        # One hop at most, or two nodes that each name the other as the leader would loop.
        return await respond(await read_json(request), may_forward=False)

    async def debug(_: web.Request) -> web.Response:
        return web.json_response(
            {
                "nodeId": node.id,
                "state": node.state,
                "term": node.term,
                "leaderId": node.leader,
                "logLength": node.log.last_index,
                "commitIndex": node.commit_index,
                "stateMachine": store.contents(),
            }
        )

    return [
        web.post("/kv", write),
        web.post("/kv/cas", compare_and_set),
        web.get("/kv/{key}", read),
        web.delete("/kv/{key}", delete),
        web.post("/raft/forward", forwarded),
        web.get("/debug", debug),
    ]
