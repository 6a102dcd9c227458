"""Assembles and starts one node."""

import asyncio

from api import serve
from database import Database
from kv_routes import kv_routes
from replication import Replication


async def main() -> None:
    node = Replication()
    await serve(node, kv_routes(node, Database(node)))


if __name__ == "__main__":
    asyncio.run(main())
