"""Assembles and starts one node."""

import asyncio

from api import serve
from election import Election


async def main() -> None:
    await serve(Election())


if __name__ == "__main__":
    asyncio.run(main())
