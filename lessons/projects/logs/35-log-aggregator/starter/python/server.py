"""Starts the collector."""

import asyncio
import contextlib
import os
from pathlib import Path

from aiohttp import web
from api import create_app
from archive import Archive
from store import Store
from syslog_server import SyslogServer

HOST = os.environ.get("HOST", "127.0.0.1")
PORT = int(os.environ.get("PORT", "4000"))
SYSLOG_PORT = os.environ.get("SYSLOG_PORT")  # For UDP and TCP. Without it, syslog is off.
DATA_DIR = Path(os.environ.get("DATA_DIR", "data"))
SEGMENT_BYTES = int(os.environ.get("SEGMENT_BYTES", str(1024 * 1024)))
# The defaults are those of `squall run files`.
S3_URL = os.environ.get("S3_URL", "http://127.0.0.1:9000")
S3_BUCKET = os.environ.get("S3_BUCKET", "logs")
S3_ACCESS_KEY = os.environ.get("S3_ACCESS_KEY", "squall")
S3_SECRET_KEY = os.environ.get("S3_SECRET_KEY", "squall-secret")


async def main() -> None:
    store = Store(DATA_DIR, Archive(S3_URL, S3_BUCKET, S3_ACCESS_KEY, S3_SECRET_KEY), SEGMENT_BYTES)
    if SYSLOG_PORT:
        await SyslogServer(store).listen(HOST, int(SYSLOG_PORT))
    # Cancellation ends a live tail when its reader disconnects.
    runner = web.AppRunner(create_app(store), handler_cancellation=True)
    await runner.setup()
    await web.TCPSite(runner, HOST, PORT).start()
    print(f"listening on {HOST}:{PORT}", flush=True)
    await store.upload_forever()


if __name__ == "__main__":
    with contextlib.suppress(KeyboardInterrupt):
        asyncio.run(main())
