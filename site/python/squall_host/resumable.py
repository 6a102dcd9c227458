"""Suspends a program that waits for input, without threads or stack switching.

The script runs as a coroutine, whose calls and loops go through `call` and `iterate`. These run a
coroutine version of each of the program's functions that they reach. Function objects stay as they
are, so the node library calls handlers at full speed. If such plain code reads from an empty stdin,
`process.js` kills the program with a message.
"""

from __future__ import annotations

import inspect
import itertools
import json
import os
import sys
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable
from functools import partial
from types import BuiltinFunctionType, FunctionType, MethodType
from typing import Any, NoReturn

from . import process, stdin
from .sources import LIBRARY, SOURCE
from .unsupported import refuse

Function = Callable[..., Any]

# Deeper calls run as plain code, because nested coroutines use the browser's small stack.
CALL_DEPTH_MAX = 24
END = object()


class ResumableGenerator:
    """A generator that can wait for input while resumable code iterates over it."""

    def __init__(self, items: AsyncGenerator[Any, Any]) -> None:
        self.items = items

    def __iter__(self) -> ResumableGenerator:
        return self

    def __next__(self) -> Any:
        return self.send(None)

    def send(self, value: object) -> Any:
        return self._run(self.items.asend(value))

    def throw(self, error: BaseException) -> Any:
        return self._run(self.items.athrow(error))

    def close(self) -> None:
        self._run(self.items.aclose())

    @staticmethod
    def _run(step: Awaitable[Any]) -> Any:
        try:
            next(step.__await__())
        except StopIteration as stop:
            return stop.value
        except StopAsyncIteration:
            raise StopIteration from None
        refuse("waiting for input at this point", "Use `for line in sys.stdin`")


async def call(function: Any, /, *args: Any, **kwargs: Any) -> Callable[[], Any]:
    """Does the part of a call that may wait, and returns a function that does the rest.

    The program calls that from its own frame, which `super()` and `globals()` inspect.
    """
    current = process.current
    if type(function) is MethodType and is_library_turn(function.__func__):
        # A turn of the library reads once, so it can run as plain code as soon as there is input.
        if not current.is_readable():
            await stdin.next_turn()
        return function

    resumable = find_resumable(function, args) if current.call_depth < CALL_DEPTH_MAX else None
    if resumable is None:
        return partial(function, *args, **kwargs) if callable(function) else lambda: function()

    current.call_depth += 1
    try:
        started = resumable(*args, **kwargs)
        result = ResumableGenerator(started) if inspect.isasyncgen(started) else await started
    except RuntimeError as error:
        return partial(throw, original_error(error))
    finally:
        current.call_depth -= 1
    return lambda: result


async def iterate(iterable: Any) -> AsyncIterator[Any]:
    iterator = await get_iterator(iterable)
    if can_wait(iterator):
        while (item := await get_next(iterator, END)) is not END:
            yield item
    else:
        for item in iterator:
            yield item


def original_error(error: BaseException) -> BaseException:
    """Undoes the conversion of a `StopIteration` that leaves a coroutine."""
    if error.__cause__ and error.args == ("coroutine raised StopIteration",):
        return error.__cause__
    return error


def throw(error: BaseException) -> NoReturn:
    raise error


def is_library_turn(function: Any) -> bool:
    return getattr(function, "__name__", "") == "_turn" and function.__module__ == LIBRARY


def is_own(function: object) -> bool:
    return isinstance(function, FunctionType) and SOURCE in function.__globals__


def can_wait(iterable: object) -> bool:
    if isinstance(iterable, ResumableGenerator) or stdin.is_stdin(iterable):
        return True
    return any(is_own(getattr(type(iterable), name, None)) for name in ("__iter__", "__next__"))


def find_resumable(function: Any, args: tuple[Any, ...]) -> Function | None:
    """Returns an asynchronous equivalent of a function, if this call might wait."""
    if is_own(function):
        return resumable_copy(function)
    if type(function) is partial:
        return partial(invoke, function.func, *function.args, **function.keywords)

    if isinstance(function, (MethodType, BuiltinFunctionType)):
        owner = function.__self__
        if stdin.is_stdin(owner) and function.__name__.startswith(("read", "peek")):
            return partial(stdin.call_method, function)
        if isinstance(function, MethodType):
            method = find_resumable(function.__func__, args)
            return partial(method, owner) if method else None
        if function.__name__ in ("join", "extend") and args and can_wait(args[0]):
            return partial(consume, function)

    if isinstance(function, type) and has_plain_constructor(function):
        return partial(construct, function)
    if type(function) in (type, BuiltinFunctionType, FunctionType):
        return find_standard_equivalent(function, args)
    if callable(function) and is_own(type(function).__call__):
        return partial(invoke, function.__call__)
    return None


def find_standard_equivalent(function: Function, args: tuple[Any, ...]) -> Function | None:
    if function in READERS:
        return READERS[function]
    if function is iter and len(args) == 2:
        return call_until
    if function in ITERATOR_FUNCTIONS and any(map(can_wait, args)):
        return ITERATOR_FUNCTIONS[function]
    return None


def resumable_copy(function: FunctionType) -> Function | None:
    scope = function.__globals__
    if scope["__name__"] == LIBRARY and function.__name__ != "run":
        return None
    # The library does all the reading, so a program that uses it can keep its real generators.
    if function.__code__.co_flags & inspect.CO_GENERATOR and LIBRARY in sys.modules:
        return None

    code = scope[SOURCE].resumable_code(function.__code__)
    if code is None:
        return None
    copy = FunctionType(code, scope, None, function.__defaults__, function.__closure__)
    copy.__kwdefaults__ = function.__kwdefaults__
    return copy


def has_plain_constructor(cls: Any) -> bool:
    is_plain = type(cls).__call__ is type.__call__ and cls.__new__ is object.__new__
    return is_plain and is_own(cls.__init__)


# The asynchronous equivalents of built-in operations.


async def invoke(function: Any, /, *args: Any, **kwargs: Any) -> Any:
    return (await call(function, *args, **kwargs))()


async def construct(cls: Any, /, *args: Any, **kwargs: Any) -> Any:
    instance = object.__new__(cls)
    await invoke(cls.__init__, instance, *args, **kwargs)
    return instance


async def get_iterator(iterable: Any) -> Any:
    if is_own(getattr(type(iterable), "__iter__", None)):
        return await invoke(iterable.__iter__)
    return iter(iterable)


async def get_next(iterator: Any, *default: Any) -> Any:
    try:
        if isinstance(iterator, ResumableGenerator):
            return await iterator.items.asend(None)
        if not stdin.is_stdin(iterator):
            return (await call(iterator.__next__))()
        if line := await stdin.retry(iterator.readline):
            return line
    except (StopIteration, StopAsyncIteration):
        pass

    if default:
        return default[0]
    raise StopIteration


async def call_until(function: Function, sentinel: object) -> AsyncIterator[Any]:
    while (item := await invoke(function)) != sentinel:
        yield item


async def zip_items(*iterables: Any, strict: bool = False) -> AsyncIterator[tuple[Any, ...]]:
    iterators = [await get_iterator(iterable) for iterable in iterables]
    while True:
        row = []
        for iterator in iterators:
            item = await get_next(iterator, END)
            if item is not END:
                row.append(item)
            elif not strict:
                return

        if not row:
            return
        if len(row) < len(iterators):
            raise ValueError("zip() arguments have different lengths")
        yield tuple(row)


async def map_items(function: Function, *iterables: Any) -> AsyncIterator[Any]:
    async for row in zip_items(*iterables):
        yield await invoke(function, *row)


async def filter_items(predicate: Function | None, iterable: Any) -> AsyncIterator[Any]:
    async for item in iterate(iterable):
        if (predicate or bool)(item):
            yield item


def enumerate_items(iterable: Any, start: int = 0) -> AsyncIterator[tuple[Any, ...]]:
    return zip_items(itertools.count(start), iterable)


async def chain_items(*iterables: Any) -> AsyncIterator[Any]:
    for iterable in iterables:
        async for item in iterate(iterable):
            yield item


async def consume(function: Function, iterable: Any, **kwargs: Any) -> Any:
    return function([item async for item in iterate(iterable)], **kwargs)


async def load_json(file: Any, **kwargs: Any) -> Any:
    return json.loads(await invoke(file.read), **kwargs)


READERS: dict[object, Function] = {input: stdin.read_input, os.read: partial(stdin.retry, os.read)}
# These apply if an argument can wait.
ITERATOR_FUNCTIONS: dict[object, Function] = {
    iter: get_iterator,
    next: get_next,
    zip: zip_items,
    map: map_items,
    filter: filter_items,
    enumerate: enumerate_items,
    itertools.chain: chain_items,
    json.load: load_json,
    list: partial(consume, list),
    tuple: partial(consume, tuple),
    sorted: partial(consume, sorted),
}
