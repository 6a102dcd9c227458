"""Translates the expressions of one statement, in the order in which Python evaluates them."""

from __future__ import annotations

import ast

from . import forms, names
from .accesses import COMPREHENSIONS
from .forms import UNKNOWN, member
from .names import Declarations, last_name
from .paths import PathParser, encode_key

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from typing import Any

NEWLINES = ("\n", b"\n", "\r\n", b"\r\n")
LINE_FORMATS = ("%s\n", b"%s\n", "{}\n")
# A loop over the result of these functions gets the items of their last argument. Their positions
# are not known: even a plain copy is usually made because the loop changes the original.
REORDERING = ("sorted", "reversed", "list", "tuple", "set", "frozenset", "filter")


class Expressions(PathParser):
    """`calls.Calls` adds the meaning of calls."""

    def __init__(
        self, declarations: Declarations, class_name: str, hidden: frozenset[str], variables: set
    ) -> None:
        super().__init__(class_name, hidden)
        self.declarations = declarations
        # The variables that are in scope, apart from imports and definitions.
        self.variables = variables
        self.flows: list[dict] = []
        self.sites: list[dict] = []
        # The variables that a `:=` assigns whenever the statement completes.
        self.certain: list[str] = []
        self.yields = False
        # Whether the value that it receives may be a generator's item.
        self.takes_yielded = False

        # The numbers of enclosing conditional expressions and comprehensions.
        self._conditions = 0
        self._repetitions = 0
        # The values of the variables that the statement itself has bound so far.
        self._bound: dict[str, Any] = {}
        # The collections that it has changed so far. Their earlier state no longer applies.
        self._changed: list[list] = []
        self._receives: list[dict] = []
        self._optional_sites: list[dict] = []
        self._repeated_sites: list[dict] = []
        # The expression of each comprehension's items.
        self._elements: dict[ast.AST, Any] = {}

    def call(self, node: ast.Call) -> Any:
        raise NotImplementedError

    def value(self, node: Any) -> Any:
        cls = type(node)
        if cls is ast.Name:
            if node.id in self._bound:
                return self._bound[node.id]
            return self._current(node, {"read": [self.mangle(node.id)]})
        if cls is ast.Constant:
            return forms.constant(node.value)
        if cls is ast.Call:
            return self.call(node)
        if translate := TRANSLATORS.get(cls):
            return translate(self, node)

        # Its parts can still have sites and flows.
        for child in ast.iter_child_nodes(node):
            if child._fields:
                self.value(child)
        return None

    def encoded_key(self, node: Any) -> Any:
        key = encode_key(self.key(node))
        if type(key) is dict and (self._bound or self._changed):
            path = key.get("path") or key["length"]
            return None if path[0] in self._bound or self._has_changed(path) else key
        return key

    def location(self, node: Any) -> list | None:
        """Returns the path of an object that is changed in place."""
        if type(node) is ast.Call and last_name(node) == "vars" and node.args:
            node = node.args[0]
        elif type(node) is ast.Attribute and node.attr == "__dict__":
            node = node.value
        path = self.path(node)
        return path.encode() if path and path.name not in self._bound else None

    def flow(self, target: Any, source: Any) -> None:
        self.flows.append({"to": target, "from": UNKNOWN if self._repetitions else source})

    def change(self, way: str, path: list | None, source: Any) -> None:
        """Adds the flow of a collection's method."""
        if path is None:
            if way != "append":
                self.flow({way: []}, UNKNOWN)
            return
        if self._has_changed(path):
            source = UNKNOWN
        elif self._conditions and way == "replace":
            source = source and {"either": [source, {"read": path}]}
        self.flow({way: path}, source)

    def invalidate(self, path: list | None) -> None:
        if path:
            self._changed.append(path)

    def add_site(self, site: dict) -> dict:
        self.sites.append(site)
        if self._conditions or self._repetitions:
            self._optional_sites.append(site)
        if self._repetitions:
            self._repeated_sites.append(site)
        return {"call": len(self.sites) - 1}

    def unknown(self, name: str) -> dict:
        """Returns the result of a call that reaches no recorded function."""
        return self.add_site({"name": name, "arguments": []})

    def receive(self, fallback: Any, is_yielded: bool = False) -> dict:
        self.takes_yielded |= is_yielded
        self._receives.append({"receive": fallback})
        return self._receives[-1]

    def finish(self) -> None:
        """Removes the parts that the events could not tell apart."""
        if len(self._receives) > 1:
            unknown = self.unknown("<receive>")
            for receive in self._receives:
                receive.clear()
                receive.update(unknown)

        # In `f(a) if c else f(b)`, either site can be the one that has run.
        for optional in self._optional_sites:
            rivals = [site for site in self.sites if _may_be_confused(site, optional)]
            for site in rivals if len(rivals) > 1 and not self._are_ordered(rivals) else ():
                site["arguments"] = [{"all": UNKNOWN}]
                site.pop("keywords", None)

    def element(self, node: Any, target: Any, key: Any, can_receive: bool = True) -> Any:
        """Returns the item that a loop over `node` assigns to `target`. `key` is its position."""
        is_call = type(node) is ast.Call
        if is_call and type(node.func) is ast.Name and self.is_builtin(node.func.id) and node.args:
            name = node.func.id
            is_plain = not any(type(argument) is ast.Starred for argument in node.args)
            if is_plain and name in ("enumerate", "zip", *REORDERING):
                return self._wrapped_element(node, name, target, key, can_receive)
            if name == "range":
                return self.value(node)

        if is_call and type(node.func) is ast.Attribute and not node.args:
            if node.func.attr == "items":
                name = getattr(_unpacked(target, 0, 2), "id", "")
                is_named = name and name != "_" and not self._repetitions
                if key is not forms.EACH:
                    key = {"assigned": self.mangle(name)} if is_named else None
                owner = self.value(node.func.value)
                return {"items": [member(owner, forms.ITERATION), member(owner, key)]}
            if node.func.attr == "copy":
                key = None

        source = self.value(node)
        if node in self._elements:
            return self._elements[node]
        item = member(source, key)
        if can_receive and not self._repetitions and self.may_be_generator(source):
            return self.receive(item, is_yielded=True)
        return item

    def may_be_generator(self, source: Any) -> bool:
        """A library's iterator, such as `map`, may change the items that it takes from one."""
        if source and "call" in source:
            site = self.sites[source["call"]]
            return site["name"] in names.defined or "indirect" in site
        return bool(source and "read" in source)

    def _wrapped_element(
        self, node: Any, name: str, target: Any, key: Any, can_receive: bool
    ) -> Any:
        arguments = list(node.args)
        item: Any

        # The position of a pair is not its key.
        if key is forms.EACH and any(last_name(argument) == "items" for argument in arguments):
            key = None
        if name == "zip":
            count = len(arguments)
            targets = [_unpacked(target, index, count) for index in range(count)]
            pairs = zip(arguments, targets)
            item = {"items": [self.element(*pair, key, can_receive=False) for pair in pairs]}
            arguments = []
        elif name == "enumerate":
            inner = self.element(arguments.pop(0), _unpacked(target, 1, 2), key, can_receive)
            item = {"items": [None, inner]}
        else:
            item = self.element(arguments.pop(), target, None, can_receive=False)

        for argument in (*arguments, *(keyword.value for keyword in node.keywords)):
            self.value(argument)
        return item

    def any_item(self, node: Any, source: Any) -> Any:
        """Returns one of the items of `node`, whose expression is `source`."""
        return self._elements[node] if node in self._elements else member(source, None)

    def is_builtin(self, name: str) -> bool:
        is_own = name in self.variables or name in self.hidden
        return not is_own and name not in self.declarations.functions

    def bounds(self, index: ast.Slice) -> dict:
        limits = (("from", index.lower), ("to", index.upper))
        return {name: self.encoded_key(node) for name, node in limits if node}

    def unpack(self, target: Any, source: Any) -> list[tuple[Any, Any]]:
        """Returns each single target within a target, and its value."""
        if type(target) not in (ast.Tuple, ast.List):
            return [(target, source)]

        pairs = []
        is_starred = [type(part) is ast.Starred for part in target.elts]
        for part, value in zip(target.elts, split_sequence(source, is_starred)):
            pairs += self.unpack(part.value if type(part) is ast.Starred else part, value)
        return pairs

    def _are_ordered(self, rivals: list[dict]) -> bool:
        """In `f(a), c and f(b)`, only the last call can be missing, so order identifies each."""
        uncertain = [id(site) for site in self._optional_sites]
        return (
            all("indirect" not in site for site in rivals)
            and all(id(site) not in uncertain for site in rivals[:-1])
            and all(site is not rivals[-1] for site in self._repeated_sites)
        )

    def _has_changed(self, path: list) -> bool:
        return any(path[: len(changed)] == changed for changed in self._changed)

    def _current(self, node: Any, source: Any) -> Any:
        """Returns the expression of a path, unless the statement has changed what it leads to."""
        path = self.location(node) if self._changed else None
        return UNKNOWN if path and self._has_changed(path) else source

    def _attribute(self, node: ast.Attribute) -> Any:
        owner = self.value(node.value)
        if node.attr == "__dict__":
            return owner

        entry = self._current(node, member(owner, self.mangle(node.attr)))
        if node.attr not in names.properties:
            return entry
        result = self.add_site({"name": node.attr, "arguments": []})
        is_own = getattr(node.value, "id", "") == "self"
        if is_own and (self.class_name, node.attr) in self.declarations.methods:
            return result
        return {"first": [entry, result]} if entry else result

    def _subscript(self, node: ast.Subscript) -> Any:
        owner = self.value(node.value)
        index = node.slice
        key = self.encoded_key(index)
        if type(index) is not ast.Slice:
            terms = self._terms(index)
            if key is None and all(terms[0] + terms[1]):
                key = {"add": terms[0], "subtract": terms[1]}
            return self._current(node, member(owner, key))

        self.value(index)
        return forms.some(owner) if index.step else forms.part(owner, self.bounds(index))

    def _terms(self, node: Any) -> tuple[list, list]:
        """Returns the values that an index adds, and those that it subtracts."""
        if type(node) is not ast.BinOp or type(node.op) not in (ast.Add, ast.Sub):
            value = self.value(node)
            is_exact = type(node) is ast.Constant or self._is_unconverted(node, value)
            return [value if is_exact else None], []

        left, right = self._terms(node.left), self._terms(node.right)
        if type(node.op) is ast.Sub:
            right = (right[1], right[0])
        return left[0] + right[0], left[1] + right[1]

    def _is_unconverted(self, node: Any, source: Any) -> bool:
        """Returns whether a node has the very value that its expression leads to."""
        if type(node) is ast.Call:
            is_site = source and "call" in source
            return bool(is_site and self.sites[source["call"]]["name"] == last_name(node))
        return type(node) in (ast.Name, ast.Attribute, ast.Subscript) and not self._bound

    def _display(self, node: Any) -> Any:
        return {"items": [self.value(item) for item in node.elts]}

    def _starred(self, node: ast.Starred) -> Any:
        return {"all": self.value(node.value)}

    def _dictionary(self, node: ast.Dict) -> Any:
        entries = []
        for key, value in zip(node.keys, node.values):
            if key and type(key) is not ast.Constant:
                self.value(key)
            entries.append([self.encoded_key(key) if key else forms.ALL, self.value(value)])
        return {"fields": entries}

    def _optional(self, nodes: list) -> list:
        self._conditions += 1
        values = [self.value(node) for node in nodes]
        self._conditions -= 1
        return values

    def _conditional(self, node: ast.IfExp) -> Any:
        test = self.value(node.test)
        test = test if self._is_unconverted(node.test, test) else None
        return forms.conditional(test, *self._optional([node.body, node.orelse]))

    def _boolean(self, node: ast.BoolOp) -> Any:
        *values, result = [self.value(node.values[0]), *self._optional(node.values[1:])]
        is_or = type(node.op) is ast.Or

        # A comparison is the result only if it ends the evaluation.
        for operand, value in reversed(list(zip(node.values, values))):
            test = value if self._is_unconverted(operand, value) else None
            if type(operand) is ast.Compare and result:
                value = {"constant": is_or}
            result = forms.conditional(test, *((value, result) if is_or else (result, value)))
        return result

    def _comparison(self, node: ast.Compare) -> None:
        for operand in (node.left, *node.comparators):
            self.value(operand)

    def _unary(self, node: ast.UnaryOp) -> Any:
        number = (self.value(node.operand) or {}).get("constant")
        is_literal = type(node.op) is ast.USub and type(number) in (int, float)
        return {"constant": -number} if number is not None and is_literal else None

    def _binary(self, node: ast.BinOp) -> Any:
        left = self.value(node.left)
        right = self.value(node.right)
        operator = type(node.op)
        if operator is ast.Add:
            if literal(node.right) in NEWLINES:
                return left
            if is_list(left) or is_list(right):
                return forms.joined(left, right)
        elif operator is ast.Mod and literal(node.left) in LINE_FORMATS:
            return member(right, 0) if type(node.right) is ast.Tuple else right
        elif operator is ast.BitOr:
            operands = [left, right]
            if any(side and "items" in side for side in operands):
                return forms.some(forms.joined(left, right))  # a union of sets
            if all(side and "constant" not in side for side in operands):
                return forms.fields(operands, [])
        return None

    def _format(self, node: ast.JoinedStr) -> Any:
        parts: list[Any] = [part for part in node.values if literal(part) != "\n"]
        if len(parts) == 1 and type(parts[0]) is ast.FormattedValue and not parts[0].format_spec:
            return self.value(parts[0].value)
        for part in parts:
            self.value(part)
        return None

    def _walrus(self, node: ast.NamedExpr) -> Any:
        source = self.value(node.value)
        name = self.mangle(node.target.id)
        self.flow({"path": [name]}, source)

        is_certain = not self._conditions and not self._repetitions
        if is_certain:
            self.certain.append(name)
        self._bound[node.target.id] = source if is_certain else UNKNOWN
        return source

    def _await(self, node: ast.Await) -> Any:
        source = self.value(node.value)
        if source is None:
            return UNKNOWN
        if "receive" in source or "items" in source:
            return source

        # A coroutine's result needs no event. Any other function may return a future.
        site = self.sites[source["call"]] if "call" in source else {}
        name = site.get("name")
        if name in names.defined and name not in names.synchronous and "indirect" not in site:
            return source
        return self.receive(source)

    def _yield(self, node: Any) -> Any:
        source = self.value(node.value) if node.value else forms.NONE
        is_delegating = type(node) is ast.YieldFrom
        given = source
        if is_delegating:
            given = self.receive(self.any_item(node.value, source), self.may_be_generator(source))

        # The events do not tell which of two `yield`s has run.
        if self.yields:
            self.flows = [flow for flow in self.flows if flow["to"] != "given"]
        else:
            self.flow("given", given)
        self.yields = True
        return source if is_delegating and source and "call" in source else self.unknown("send")

    def _comprehension(self, node: Any) -> Any:
        outer = (self.hidden, dict(self._bound))
        effects = (len(self._changed), len(self._receives), len(self.flows))
        is_aligned = not self._repetitions and _keeps_keys(node)
        self._repetitions += 1
        for clause in node.generators:
            item = self.element(clause.iter, clause.target, forms.EACH if is_aligned else None)
            for target, source in self.unpack(clause.target, item):
                if type(target) is ast.Name:
                    self.hidden |= {target.id}
                    self._bound[target.id] = source
            for condition in clause.ifs:
                self.value(condition)

        if type(node) is ast.DictComp:
            self.value(node.key)
            result = {"fields": [[forms.EACH if is_aligned else None, self.value(node.value)]]}
        else:
            item = self._elements[node] = self.value(node.elt)
            result = {"each": item} if is_aligned else forms.collection(item)
        self._repetitions -= 1
        self.hidden, self._bound = outer

        # In `[a.pop() for …]`, each item is evaluated in another state.
        if effects != (len(self._changed), len(self._receives), len(self.flows)):
            self._elements[node] = UNKNOWN
            return None
        return result


TRANSLATORS: dict[type, Any] = {
    ast.Attribute: Expressions._attribute,
    ast.Subscript: Expressions._subscript,
    **dict.fromkeys((ast.List, ast.Tuple, ast.Set), Expressions._display),
    ast.Starred: Expressions._starred,
    ast.Dict: Expressions._dictionary,
    ast.IfExp: Expressions._conditional,
    ast.BoolOp: Expressions._boolean,
    ast.Compare: Expressions._comparison,
    ast.UnaryOp: Expressions._unary,
    ast.BinOp: Expressions._binary,
    ast.JoinedStr: Expressions._format,
    ast.NamedExpr: Expressions._walrus,
    ast.Await: Expressions._await,
    **dict.fromkeys((ast.Yield, ast.YieldFrom), Expressions._yield),
    **dict.fromkeys(COMPREHENSIONS, Expressions._comprehension),
    ast.Lambda: lambda *_: None,
}


def literal(node: Any) -> Any:
    return node.value if type(node) is ast.Constant else None


def is_list(source: Any) -> bool:
    return source is not None and ("items" in source or "slice" in source)


def split_sequence(source: Any, is_starred: list[bool]) -> list:
    """Returns the values of the targets or patterns that unpack a sequence."""
    count = len(is_starred)
    star = is_starred.index(True) if True in is_starred else count
    values = [member(source, index if index < star else index - count) for index in range(count)]
    if star < count:
        end = {"to": star + 1 - count} if star + 1 < count else {}
        values[star] = forms.part(source, {"from": star, **end})
    return values


def _keeps_keys(node: Any) -> bool:
    """Returns whether a comprehension's entries have the keys or positions of their sources."""
    clause = node.generators[0]
    is_items = type(clause.iter) is ast.Call and last_name(clause.iter) == "items"
    if len(node.generators) > 1 or is_items != (type(node) is ast.DictComp):
        return False
    if is_items:
        name = getattr(_unpacked(clause.target, 0, 2), "id", None)
        return name == getattr(node.key, "id", "")
    return type(node) is ast.ListComp and not clause.ifs


def _unpacked(target: Any, index: int, count: int) -> Any:
    parts = getattr(target, "elts", ())
    return parts[index] if len(parts) == count else None


def _may_be_confused(site: dict, other: dict) -> bool:
    return site["name"] == other["name"] or ("indirect" in site and "indirect" in other)
