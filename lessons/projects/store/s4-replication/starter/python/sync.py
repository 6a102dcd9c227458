"""Anti-entropy: each server regularly fetches the entries that it has missed."""

import asyncio
from typing import Any

import peers
from config import PEERS
from messages import lag, spawn, try_call
from replica import Replica

INTERVAL = 0.5


async def start_sync(replica: Replica) -> None:
    async def on_sync(message: dict[str, Any]) -> dict[str, Any]:
        # Sending everything is simple, but practical only for a small store.
        return {"entries": [] if message["digest"] == replica.digest() else replica.entries()}

    async def pull(peer: str) -> None:
        response = await try_call(peer, "sync", {"digest": replica.digest()})
        if response is not None:
            await lag(peer)
            replica.merge(response["entries"])

    async def repeat() -> None:
        while True:
            await asyncio.sleep(INTERVAL)
            for peer in PEERS:
                spawn(pull(peer))

    peers.handlers["sync"] = on_sync
    # After a restart, try to catch up before serving the first read.
    await asyncio.gather(*(pull(peer) for peer in PEERS))
    spawn(repeat())
