"""Background tasks."""

import asyncio
import os
import traceback
from collections.abc import Coroutine
from typing import Any

# The event loop holds only weak references to its tasks.
_running: set["asyncio.Task[None]"] = set()


def spawn(work: Coroutine[Any, Any, None]) -> "asyncio.Task[None]":
    """Starts a task. If it fails, the process exits: Raft tolerates a crash, but not bad state."""
    task = asyncio.create_task(work)
    _running.add(task)
    task.add_done_callback(_finish)
    return task


def _finish(task: "asyncio.Task[None]") -> None:
    _running.discard(task)
    if not task.cancelled() and (error := task.exception()):
        traceback.print_exception(type(error), error, error.__traceback__)
        os._exit(1)
