"""Turns expressions into paths, such as `me.log[index - 1]`, whose keys can be computed safely."""

from __future__ import annotations

import ast
import operator

from .values import MISSING, SCALARS, encode_scalar

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

CONVERSIONS: dict[str, Callable] = {"str": str, "int": int, "tuple": tuple, "len": len}
OPERATORS: dict[type, Callable] = {
    ast.Add: operator.add,
    ast.Sub: operator.sub,
    ast.Mod: operator.mod,
    ast.FloorDiv: operator.floordiv,
}
# The methods that return the entry for their first argument.
LOOKUPS = ("get", "setdefault")


class Path:
    """A variable and keys. A key is a scalar, a `Path`, a `Formula`, or `MISSING` if unknown."""

    __slots__ = ("keys", "name")

    def __init__(self, name: str, keys: tuple = ()) -> None:
        self.name = name
        self.keys = keys

    def join(self, key: object) -> Path:
        return Path(self.name, (*self.keys, key))

    def encode(self) -> list:
        return [self.name, *map(encode_key, self.keys)]


class Formula:
    """A built-in function of other keys."""

    __slots__ = ("function", "operands")

    def __init__(self, function: Callable, *operands: Any) -> None:
        self.function = function
        self.operands = operands


def is_lookup(node: Any) -> bool:
    if type(node) is not ast.Call or type(node.func) is not ast.Attribute:
        return False
    return node.func.attr in LOOKUPS and bool(node.args)


class PathParser:
    def __init__(self, class_name: str, hidden: frozenset[str]) -> None:
        self.class_name = class_name
        # The variables of the enclosing comprehensions, which belong to no recorded frame.
        self.hidden = hidden

    def mangle(self, name: str) -> str:
        if self.class_name and name.startswith("__") and not name.endswith("__"):
            return f"_{self.class_name.lstrip('_')}{name}"
        return name

    def split(self, node: Any) -> tuple[Any, Any] | None:
        """Returns the expression of the object in which `node` selects an entry, and the key."""
        if type(node) is ast.Attribute:
            return node.value, self.mangle(node.attr)
        if type(node) is ast.Subscript:
            return node.value, self.key(node.slice)
        if is_lookup(node):
            return node.func.value, self.key(node.args[0])
        return None

    def path(self, node: Any) -> Path | None:
        if type(node) is ast.Name:
            return None if node.id in self.hidden else Path(self.mangle(node.id))
        if (parts := self.split(node)) and (owner := self.path(parts[0])):
            return owner.join(parts[1])
        return None

    def key(self, node: Any) -> Any:
        cls = type(node)
        if cls is ast.Constant and type(node.value) in SCALARS:
            return node.value
        if cls is ast.UnaryOp and type(node.op) is ast.USub:
            operand = self.key(node.operand)
            return -operand if type(operand) is int else Formula(operator.neg, operand)
        if cls is ast.BinOp and type(node.op) in OPERATORS:
            return Formula(OPERATORS[type(node.op)], self.key(node.left), self.key(node.right))
        if cls is ast.JoinedStr:
            return Formula(lambda *parts: "".join(map(str, parts)), *map(self.key, node.values))
        if cls is ast.FormattedValue and node.conversion < 0 and not node.format_spec:
            return self.key(node.value)
        if cls is ast.Tuple:
            return Formula(lambda *items: items, *map(self.key, node.elts))
        if cls is ast.Call and len(node.args) == 1 and getattr(node.func, "id", "") in CONVERSIONS:
            return Formula(CONVERSIONS[node.func.id], self.key(node.args[0]))
        return self.path(node) or MISSING


def encode_key(key: Any) -> Any:
    if type(key) is Path:
        return {"path": key.encode()}
    if type(key) is not Formula:
        return key if type(key) in (str, int) and encode_scalar(key) is key else None

    first = encode_key(key.operands[0]) if key.operands else None
    if type(first) is not dict or "convert" in first:
        return None
    if key.function is len:
        return {"length": first["path"]} if list(first) == ["path"] else None
    if key.function in CONVERSIONS.values():
        return {**first, "convert": True}
    if key.function in (operator.add, operator.sub) and type(encode_key(key.operands[1])) is int:
        return {**first, "plus": key.function(first.get("plus", 0), key.operands[1])}
    return None
