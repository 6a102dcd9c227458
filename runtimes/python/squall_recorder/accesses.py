"""Finds the paths that one statement reads, and the objects that it can change."""

from __future__ import annotations

import ast

from .paths import Path, PathParser, is_lookup
from .values import MISSING

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from typing import Any

# The ways in which a statement can change an object.
ASSIGN = "assign"  # one entry, which is reported even if its value stays the same
KEY = "key"  # one entry of a map or a set, or any of a list
END = "end"  # the end of a list, or any entry of another collection
TAIL = "tail"  # the entries of a list from an index on, or any entry of another collection
ANY = "any"
SORT = "sort"  # any entry, and the list appears empty in the meantime
METHOD = "method"  # an unknown method, which changes no built-in collection
ARGUMENT = "argument"  # any entry, unless the function is recorded itself

MUTATORS = {
    **dict.fromkeys(("add", "discard", "remove", "pop", "setdefault", "__setitem__"), KEY),
    **dict.fromkeys(("append", "extend"), END),
    **dict.fromkeys(("clear", "insert", "reverse", "update", "popitem", "subtract"), ANY),
    **dict.fromkeys(("appendleft", "extendleft", "popleft", "rotate", "__delitem__"), ANY),
    **dict.fromkeys(("difference_update", "intersection_update", "set_result"), ANY),
    **dict.fromkeys(("symmetric_difference_update", "put", "put_nowait", "get_nowait"), ANY),
    "sort": SORT,
}
# The standard functions that change their first argument.
MUTATING_FUNCTIONS = (
    *("heappush", "heappop", "heapify", "heapreplace", "heappushpop", "shuffle"),
    *("insort", "insort_left", "insort_right", "setattr", "delattr"),
)
# Frequent functions and methods that change neither their arguments nor their receiver.
READERS = {
    *("len", "str", "int", "bool", "repr", "list", "dict", "set", "tuple", "frozenset", "print"),
    *("min", "max", "sum", "any", "all", "sorted", "reversed", "enumerate", "zip", "range"),
    *("isinstance", "iter", "next", "items", "keys", "values", "copy", "deepcopy", "join"),
    *("dump", "dumps", "loads", "choice", "sample", "bisect", "bisect_left", "bisect_right"),
    *("send", "reply", "rpc", "run", "show", "log", "always", "sometimes", "agree", "now"),
}
COMPREHENSIONS = (ast.ListComp, ast.SetComp, ast.DictComp, ast.GeneratorExp)


class Accesses(PathParser):
    def __init__(self, class_name: str, lines: list[bytes]) -> None:
        super().__init__(class_name, frozenset())
        self._lines = lines

        # By their text, and the field of a literal that gets the value.
        self.reads: dict[tuple[str, str | None], Path] = {}
        self.writes: list[Path] = []
        self.calls: list[str] = []
        # The variables that it can assign or delete, and whether it always does.
        self.variables: dict[str, bool] = {}
        # The variables that it assigns even if it is a condition that fails. `flows` finds them.
        self.certain: list[str] = []
        # An object, the way in which it can change, and a key or the name of a function.
        self.effects: list[tuple[Path, str, Any]] = []
        # Whether it changes an object that has no path, as `find(key).append(1)` does.
        self.has_unknown_target = False
        # Each with the variables of the comprehensions around it.
        self.lambdas: list[tuple[ast.Lambda, frozenset[str]]] = []

    def bind(self, name: str, is_certain: bool = True) -> None:
        name = self.mangle(name)
        self.variables[name] = is_certain
        self.writes.append(Path(name))

    def merge(self, other: Accesses) -> None:
        """Adds the accesses of a statement that may run as part of this one."""
        for name in other.variables:
            self.variables.setdefault(name, False)
        self.reads.update(other.reads)
        self.writes += other.writes
        self.calls += other.calls
        self.effects += other.effects
        self.has_unknown_target |= other.has_unknown_target

    def visit(self, node: Any, field: str | None = None) -> None:
        cls = type(node)
        if node is None or cls is ast.Constant:
            return

        if cls in (ast.Name, ast.Attribute, ast.Subscript):
            if type(node.ctx) is ast.Load:
                self._read(node, field)
            else:
                self._write(node)
        elif cls is ast.Call:
            self._call(node, field)
        elif cls is ast.Dict:
            for key, value in zip(node.keys, node.values):
                name = key.value if type(key) is ast.Constant else None
                self.visit(key, field)
                self.visit(value, name if type(name) is str else field)
        elif cls is ast.Compare and [type(op) for op in node.ops] in ([ast.In], [ast.NotIn]):
            self._membership(node, field)
        elif cls in COMPREHENSIONS:
            self._comprehension(node, field)
        elif cls is ast.Lambda:
            self.lambdas.append((node, self.hidden))
            self.visit_defaults(node.args)
        elif cls is ast.NamedExpr:
            self.visit(node.value, field)
            self.bind(node.target.id, is_certain=False)
        elif cls is ast.AugAssign:
            self._augment(node)
        else:
            # Patterns name their variables with strings.
            name = getattr(node, "name", None) or getattr(node, "rest", None)
            if type(name) is str:
                self.bind(name)
            for child in ast.iter_child_nodes(node):
                self.visit(child, field)

    def visit_defaults(self, parameters: ast.arguments) -> None:
        for default in (*parameters.defaults, *parameters.kw_defaults):
            self.visit(default)

    def _text(self, node: Any) -> str:
        lines = self._lines[node.lineno - 1 : node.end_lineno]
        lines[-1] = lines[-1][: node.end_col_offset]
        lines[0] = lines[0][node.col_offset :]
        return b" ".join(map(bytes.strip, lines)).decode(errors="replace")

    def _read(self, node: Any, field: str | None) -> None:
        if path := self.path(node):
            # Before Python 3.12, positions within an f-string can be wrong.
            text = self._text(node)
            is_intact = path.name in text or text.startswith("__")
            self.reads[text if is_intact else path.name, field] = path
        self._visit_keys(node, field)

    def _visit_keys(self, node: Any, field: str | None) -> None:
        """Visits the expressions within a path, without reading the path's prefixes."""
        if type(node) is ast.Attribute:
            self._visit_keys(node.value, field)
        elif type(node) is ast.Subscript:
            self._visit_keys(node.value, field)
            self.visit(node.slice, field)
        elif is_lookup(node):
            self._visit_keys(node.func.value, field)
            self._arguments(node, node.func.attr, field)
            if node.func.attr in MUTATORS:
                self._mutate(node.func.value, KEY, self.key(node.args[0]))
        elif type(node) is not ast.Name:
            self.visit(node, field)

    def _write(self, node: Any) -> None:
        parts = self.split(node)
        if parts is None:
            self.bind(node.id)
            return

        owner, key = parts
        self._visit_keys(node, None)
        if path := self.path(owner):
            self.writes.append(path.join(key))

        is_deletion = type(node.ctx) is ast.Del
        way = KEY if is_deletion else ASSIGN
        if type(node) is ast.Subscript and type(index := node.slice) is ast.Slice:
            if index.step:
                way = ANY
            elif is_deletion and not index.upper:
                way = END
            else:
                way = TAIL
                key = self.key(index.lower)
        self._add_effect(owner, way, key)

    def _mutate(self, node: Any, way: str, key: Any = MISSING) -> None:
        if path := self.path(node):
            self.writes.append(path)
        self._add_effect(node, way, key)

    def _add_effect(self, node: Any, way: str, key: Any) -> None:
        if path := self.path(node):
            self.effects.append((path, way, key))
        else:
            self.has_unknown_target = True

        # `rows.get(key, spare).append(1)` may change the default.
        if is_lookup(node) and (default := self.path(node.args[-1])) and len(node.args) > 1:
            self.effects.append((default, ANY, MISSING))

    def _augment(self, node: ast.AugAssign) -> None:
        self._read(node.target, None)
        self.visit(node.value)
        self._write(node.target)

        # A collection changes in place.
        is_counter = type(node.value) is ast.Constant and type(node.op) is not ast.Mult
        if not is_counter and (path := self.path(node.target)):
            self.effects.append((path, END, MISSING))

    def _call(self, node: Any, field: str | None) -> None:
        if is_lookup(node):
            self._read(node, field)
            return

        function = node.func
        name = getattr(function, "attr", None) or getattr(function, "id", "")
        if type(function) is ast.Attribute:
            self.visit(function.value, field)
            self._method(function.value, name, node.args)
        elif type(function) is not ast.Name:
            self.visit(function, field)
        self._arguments(node, name, field)

        if name in MUTATING_FUNCTIONS and node.args:
            self._mutate(node.args[0], ANY)
        elif name not in READERS and name not in MUTATORS:
            for argument in (*node.args, *(keyword.value for keyword in node.keywords)):
                if path := self.path(argument):
                    self.effects.append((path, ARGUMENT, name))

    def _method(self, receiver: Any, name: str, arguments: list) -> None:
        if name == "pop" and not arguments:
            self._mutate(receiver, END)
        elif name in MUTATORS:
            has_key = MUTATORS[name] == KEY and arguments
            self._mutate(receiver, MUTATORS[name], self.key(arguments[0]) if has_key else MISSING)
        elif name not in READERS and (path := self.path(receiver)):
            self.effects.append((path, METHOD, name))

    def _arguments(self, node: ast.Call, name: str, field: str | None) -> None:
        if name and name not in self.calls:
            self.calls.append(name)
        for argument in node.args:
            self.visit(argument, field)

        # `dict(term=1)` and `Vote(term=1)` serve as literals.
        is_literal = name == "dict" or name[:1].isupper() or field is None
        for keyword in node.keywords:
            self.visit(keyword.value, keyword.arg if is_literal and keyword.arg else field)

    def _membership(self, node: ast.Compare, field: str | None) -> None:
        collection = node.comparators[0]
        self.visit(node.left, field)
        if path := self.path(collection):
            text = f"{self._text(collection)}[{self._text(node.left)}]"
            self.reads[text, field] = path.join(self.key(node.left))
        self._visit_keys(collection, field)

    def _comprehension(self, node: Any, field: str | None) -> None:
        outer = self.hidden
        for clause in node.generators:
            self.visit(clause.iter, field)
            self.hidden |= {it.id for it in ast.walk(clause.target) if type(it) is ast.Name}
            for condition in clause.ifs:
                self.visit(condition, field)

        for part in (node.key, node.value) if type(node) is ast.DictComp else (node.elt,):
            self.visit(part, field)
        self.hidden = outer
