"""Makes the calendar functions read `time.time`, so that they follow a replaced clock."""

from __future__ import annotations

import datetime
import time

from .builtin import Builtin, replace_method

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

_real_now = datetime.datetime.now
_real_utcnow = datetime.datetime.utcnow
_real_today = datetime.date.today


def _now(cls: Any, *args: Any, **kwargs: Any) -> Any:
    zone = _real_now(*args, **kwargs).tzinfo
    return cls.fromtimestamp(time.time(), zone)


def _utcnow(cls: Any, *args: Any, **kwargs: Any) -> Any:
    if args or kwargs:
        _real_utcnow(*args, **kwargs)  # raises the error
    return _now(cls, datetime.timezone.utc).replace(tzinfo=None)


def _today(cls: Any, *args: Any, **kwargs: Any) -> Any:
    if args or kwargs:
        _real_today(*args, **kwargs)  # raises the error
    return cls.fromtimestamp(time.time())


def _defaulting_to_now(convert: Callable, *args: Any, **kwargs: Any) -> Any:
    """For the functions whose only argument is a time in seconds, or `None`."""
    if not args or (len(args) == 1 and args[0] is None):
        args = (time.time(),)
    return convert(*args, **kwargs)


def _defaulting_to_today(position: int, convert: Callable, *args: Any, **kwargs: Any) -> Any:
    """For the functions whose last argument is an optional `struct_time`."""
    if len(args) == position:
        args += (time.localtime(),)
    return convert(*args, **kwargs)


def install() -> None:
    for name in ("gmtime", "localtime", "ctime"):
        vars(time)[name] = Builtin(_defaulting_to_now, getattr(time, name))
    for position, name in enumerate(("asctime", "strftime")):
        vars(time)[name] = Builtin(_defaulting_to_today, position, getattr(time, name))

    replace_method(datetime.date, "today", classmethod(_today))
    replace_method(datetime.datetime, "now", classmethod(_now))
    replace_method(datetime.datetime, "utcnow", classmethod(_utcnow))
