"""Formats tracebacks without the frames of this package."""

from __future__ import annotations

import os
import sys
import traceback
from collections.abc import Iterator
from itertools import islice
from types import FrameType, TracebackType

HIDDEN_PATHS = (os.path.dirname(__file__), "<frozen importlib")
# The traceback of a killed program shows at most this many of the innermost frames.
FRAMES_MAX = 20


def install() -> None:
    """Covers the tracebacks that a program or the node library formats, too."""
    walk = vars(traceback)["_walk_tb_with_full_positions"]

    def walk_visible(start: TracebackType | None) -> Iterator[tuple[FrameType, object]]:
        return (entry for entry in walk(start) if is_visible(entry[0]))

    vars(traceback)["_walk_tb_with_full_positions"] = walk_visible
    sys.excepthook = traceback.print_exception


def is_visible(frame: FrameType) -> bool:
    return not frame.f_code.co_filename.startswith(HIDDEN_PATHS)


def format_current_stack() -> str:
    return format_frames(traceback.walk_stack(sys._getframe()))


def format_origin(error: BaseException) -> str:
    return format_frames(reversed(list(traceback.walk_tb(error.__traceback__))))


def format_frames(innermost_first: Iterator[tuple[FrameType, int]]) -> str:
    visible = (entry for entry in innermost_first if is_visible(entry[0]))
    stack = traceback.StackSummary.extract(islice(visible, FRAMES_MAX))
    stack.reverse()
    return "Traceback (most recent call last):\n" + "".join(stack.format())
