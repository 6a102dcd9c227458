"""Keeps one incarnation's changes to the shared modules from all others.

The modules that are loaded before the first program starts are shared. The node library replaces
their clocks, and squall's hooks their file functions. Any other module is an entry that a program
adds to `sys.modules`, so each incarnation imports its own copy.
"""

from __future__ import annotations

import sys
from collections.abc import Iterable
from typing import Any

Namespace = dict[str, Any]

MISSING = object()
MODULE_TABLE = "sys.modules"

# Each shared namespace by name, with its original contents.
_shared: dict[str, tuple[Namespace, Namespace]] = {}


def share_loaded_modules() -> None:
    for name, module in sys.modules.items():
        _shared[name] = (vars(module), dict(vars(module)))
    _shared[MODULE_TABLE] = (sys.modules, dict(sys.modules))


class Overlay:
    def __init__(self) -> None:
        # A search after every turn would be slow, so only an import asks for one.
        self.needs_search = True
        self._watched = {MODULE_TABLE, "builtins"}
        # By the id of a namespace: that namespace, and the values that are now swapped out of it.
        self._changes: dict[int, tuple[Namespace, Namespace]] = {}

    def watch(self, module_names: Iterable[str]) -> None:
        """Includes these modules in the search for changes."""
        self._watched.update(name for name in module_names if name in _shared)

    def assign(self, owner: object, **values: object) -> None:
        """Sets attributes for this incarnation only."""
        namespace = vars(owner)
        for key, value in values.items():
            self._track(namespace, key, namespace.get(key, MISSING))
            namespace[key] = value

    def find_changes(self) -> None:
        """Adopts what the program has changed. The overlay must be swapped in."""
        self.needs_search = False
        for name in self._watched:
            namespace, original = _shared[name]
            if namespace == original:
                continue

            for key, value in namespace.items():
                if original.get(key, MISSING) is not value:
                    self._track(namespace, key, original.get(key, MISSING))
            for key in original.keys() - namespace.keys():
                self._track(namespace, key, original[key])

    def swap(self) -> None:
        """Exchanges the incarnation's values and the original ones."""
        for namespace, others in self._changes.values():
            for key, value in others.items():
                if value is MISSING:
                    others[key] = namespace.pop(key, MISSING)
                else:
                    others[key] = namespace.get(key, MISSING)
                    namespace[key] = value

    def discard(self) -> None:
        """Restores the original values for good. The overlay must be swapped in."""
        self.find_changes()
        self.swap()
        self._changes.clear()

    def _track(self, namespace: Namespace, key: str, original: object) -> None:
        _, others = self._changes.setdefault(id(namespace), (namespace, {}))
        others.setdefault(key, original)
