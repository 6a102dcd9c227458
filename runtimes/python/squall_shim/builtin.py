"""A wrapper for functions that replace built-in ones."""

from __future__ import annotations

import functools
import gc
import sys


class Builtin(functools.partial):
    """Like a built-in function, this does not become a method when a class holds it."""

    def __get__(self, instance: object, owner: type | None = None) -> Builtin:
        return self

    def __getattr__(self, name: str) -> object:
        return getattr(self.func, name)


def replace_method(built_in: type, name: str, method: object) -> None:
    """Changes a built-in class itself, so that its instances keep their type."""
    (methods,) = gc.get_referents(built_in.__dict__)
    methods[name] = method
    (getattr(sys, "_clear_internal_caches", None) or sys._clear_type_cache)()
