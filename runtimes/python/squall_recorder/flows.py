"""Derives the flows and sites of each statement, and the parameters of each function."""

from __future__ import annotations

import ast
import sys

from . import forms, names
from .accesses import ASSIGN
from .calls import Calls
from .expressions import is_list, split_sequence
from .forms import UNKNOWN, member
from .names import Declarations, last_name

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from typing import Any

    from .sources import Function, Source, Statement

# Whether the tracer can tell the statements of one line apart.
HAS_COLUMNS = sys.version_info >= (3, 11)
# A pattern of these classes matches the subject itself with its argument.
SELF_MATCHING = ("int", "str", "float", "bool", "bytes", "list", "tuple", "dict", "set")


def derive(source: Source) -> None:
    declarations = Declarations()
    for statement in source.statements:
        declarations.add(statement.node)

    # An enclosing function precedes its inner ones.
    scopes: dict[Function | None, set[str]] = {None: set()}
    for function in source.functions:
        variables = scopes[function] = scopes[function.outer] | set(_parameter_names(function))
        for statement in function.statements:
            if statement.kind != "declaration":
                variables.update(statement.accesses.variables)

        for statement in function.statements:
            context = (declarations, statement.accesses.class_name, function.hidden, variables)
            Flows(*context).describe(statement)
        if not HAS_COLUMNS:
            _merge_lines(function)


def _merge_lines(function: Function) -> None:
    """The first statement of a line stands for all of them, and any may or may not run."""
    first = None
    for statement in function.statements:
        if first is None or statement.line > first.end:
            first = statement
        elif statement.flows or statement.sites:
            first.flows = [{**flow, "from": UNKNOWN} for flow in first.flows + statement.flows]
            first.sites = []


def _parameter_names(function: Function) -> list[str]:
    if function.index == 0:
        return []
    declared = function.node.args
    every = (*declared.posonlyargs, *declared.args, *declared.kwonlyargs)
    return [it.arg for it in (*every, declared.vararg, declared.kwarg) if it]


def bound_arity(function: Function) -> int | None:
    """Returns the number of parameters of a function that `partial` wraps, if that is fixed."""
    if function.index == 0 or function.name not in names.wrapped or function.class_name:
        return None
    declared = function.node.args
    return None if declared.vararg or declared.kwarg else len(_parameter_names(function))


def parameters(function: Function) -> list[dict]:
    """Must run after `derive`, which finds the functions that `partial` wraps."""
    if function.index == 0:
        return []
    declared = function.node.args
    positional = [*declared.posonlyargs, *declared.args]
    defaults = dict(zip(reversed(positional), reversed(declared.defaults)))
    defaults.update(zip(declared.kwonlyargs, declared.kw_defaults))

    # A receiver does not count.
    decorators = map(last_name, getattr(function.node, "decorator_list", ()))
    has_receiver = bool(function.class_name) and "staticmethod" not in decorators
    if has_receiver:
        positional = positional[1:]
    is_wrapped = function.name in names.wrapped and bound_arity(function) is None

    sources: dict[str, Any] = {}
    for index, parameter in enumerate((*positional, *declared.kwonlyargs)):
        source: dict = {"argument": index} if index < len(positional) and not is_wrapped else {}
        if parameter not in declared.posonlyargs:
            source["name"] = parameter.arg
        default = defaults.get(parameter)
        if default and not is_wrapped:
            is_constant = type(default) is ast.Constant
            source = {"first": [source, forms.constant(default.value) if is_constant else UNKNOWN]}
        sources[parameter.arg] = source

    if declared.vararg and not is_wrapped:
        sources[declared.vararg.arg] = {"arguments": len(positional)}
    if declared.kwarg:
        named = [it.arg for it in (*positional, *declared.kwonlyargs)]
        sources[declared.kwarg.arg] = {"keywords": named}
    return [{"to": {"path": [name]}, "from": it} for name, it in sources.items() if it]


class Flows(Calls):
    def describe(self, statement: Statement) -> None:
        if describe := DESCRIBERS.get(statement.syntax):
            describe(self, statement.node, statement)
            self.finish()
            statement.flows = self.flows
            statement.sites = self.sites
            statement.yields = self.yields
            statement.receives = len(self._receives) == 1 and self.takes_yielded
            statement.accesses.certain = self.certain

    def assign(self, target: Any, source: Any) -> None:
        assigned = []
        for single, value in self.unpack(target, source):
            if type(single) is ast.Name:
                self.flow({"path": [self.mangle(single.id)]}, value)
                assigned.append(single.id)
            elif type(single) is ast.Subscript and type(single.slice) is ast.Slice:
                self._splice(single, value)
            else:
                self._assign_entry(single, value, assigned)

    def _assign_entry(self, target: Any, source: Any, assigned: list[str]) -> None:
        self.value(target.value)
        if type(target) is ast.Attribute:
            key: Any = self.mangle(target.attr)
            if target.attr in names.properties:
                self.add_site({"name": target.attr, "arguments": [source]})
        else:
            key = self.encoded_key(target.slice)
            self.value(target.slice)

        # In `i, a[i] = …`, the key is the variable's new value.
        if type(key) is dict and key.get("path", [""])[0] in assigned:
            key = None
        path = self.location(target.value)
        if not path:
            self.flow({"path": []}, UNKNOWN)
        elif path[0] not in assigned:
            self.flow({"path": [*path, key]}, source)

    def _splice(self, target: ast.Subscript, source: Any) -> None:
        owner = self.value(target.value)
        index: Any = target.slice
        bounds = self.bounds(index)
        self.value(index)

        before = [forms.part(owner, {"to": bounds["from"]})] if "from" in bounds else []
        after = [forms.part(owner, {"from": bounds["to"]})] if "to" in bounds else []
        contents = None if index.step else forms.joined(*before, source, *after)
        self.change("replace", self.location(target.value), contents)

    def _assignment(self, node: Any, _: Statement) -> None:
        source = self.value(node.value)
        for target in getattr(node, "targets", None) or [node.target]:
            self.assign(target, source)

    def _augmented(self, node: ast.AugAssign, _: Statement) -> None:
        old = self.value(node.target)
        operand = self.value(node.value)
        path = self.location(node.target)
        if path is None:
            return

        # A collection changes in place.
        source = None
        may_be_collection = operand and "constant" not in operand
        if may_be_collection and type(node.op) is ast.Add:
            self.change("append", path, operand)
            source = forms.joined(old, operand) if is_list(operand) else None
        elif may_be_collection and type(node.op) is ast.BitOr:
            self.change("append" if "items" in operand else "merge", path, operand)
        self.flow({"path": path}, source)

    def _deletion(self, node: ast.Delete, _: Statement) -> None:
        for target in node.targets:
            if type(target) is not ast.Subscript:
                continue
            index = target.slice
            path = self.location(target.value)
            if type(index) is not ast.Slice:
                self.remove_item(path, self.value(target.value), self.encoded_key(index))
                self.value(index)
            elif index.upper or index.step:
                self._splice(target, {"items": []})
            else:
                self.value(target)
            self.invalidate(path)

    def _expression(self, node: ast.Expr, _: Statement) -> None:
        # The result is not used, so it needs no site that marks it as unknown.
        result = self.value(node.value)
        result = result and result.get("receive", result)
        if not self.yields and result == {"call": len(self.sites) - 1}:
            site = self.sites[-1]
            is_reachable = site["name"] in names.defined or site["name"] == "<lambda>"
            if not is_reachable and "indirect" not in site and site["name"] not in names.properties:
                self.sites.pop()

    def _return(self, node: Any, statement: Statement) -> None:
        value = node.body if statement.syntax == "Lambda" else node.value
        if value is None:
            return
        source = self.value(value)
        self.flow("result", source)

        # A task's result is handed to the statement that awaits it.
        is_coroutine = type(statement.function.node) is ast.AsyncFunctionDef
        if is_coroutine and all(flow["to"] != "given" for flow in self.flows):
            self.flow("given", source)
            statement.gives_result = True

    def _loop(self, node: Any, statement: Statement) -> None:
        """The header is evaluated once, but its paths are resolved anew in each iteration."""
        reads = [path.encode() for path in statement.accesses.reads.values()]
        is_changed = is_replaced = False
        last_line = node.body[-1].end_lineno
        for inner in statement.function.statements:
            if inner.index < statement.index or inner.line > last_line:
                continue
            accesses = inner.accesses
            replaced = [[name] for name in accesses.variables]
            replaced += [
                it.join(key).encode() for it, way, key in accesses.effects if way == ASSIGN
            ]
            is_replaced |= _overlaps(replaced, reads)
            is_changed |= _overlaps([path.encode() for path in accesses.writes], reads)

        item = self.element(node.iter, node.target, None if is_changed else forms.ITERATION)
        if is_replaced and item and last_name(node.iter) not in names.defined:
            item = self.unknown("<loop>")
        self.assign(node.target, item)

    def _with(self, node: Any, _: Statement) -> None:
        for item in node.items:
            manager = self.value(item.context_expr)
            if item.optional_vars:
                # A generator's `yield` provides the value if the manager is made from one.
                is_call = manager and "call" in manager
                source = self.receive(self.unknown("__enter__"), True) if is_call else UNKNOWN
                self.assign(item.optional_vars, source)

    def _header(self, node: Any, _: Statement) -> None:
        for field in ("test", "subject", "exc", "cause", "msg"):
            if part := getattr(node, field, None):
                self.value(part)

    def _handler(self, node: ast.ExceptHandler, _: Statement) -> None:
        if node.name:
            self.flow({"path": [self.mangle(node.name)]}, UNKNOWN)

    def _case(self, node: Any, statement: Statement) -> None:
        # The subject was evaluated by an earlier statement. Only its paths are still valid.
        assert statement.parent, "a case is in a `match`"
        match = statement.parent
        is_pure = not match.sites and not match.flows and not match.accesses.writes
        subject = self.value(match.node.subject) if is_pure else self.unknown("<subject>")

        for name, source in self._captures(node.pattern, subject).items():
            self.flow({"path": [self.mangle(name)]}, source)
            self._bound[name] = source
        if node.guard:
            self.value(node.guard)

    def _captures(self, pattern: Any, subject: Any) -> dict[str, Any]:
        syntax = type(pattern).__name__
        if syntax == "MatchOr":
            options = [self._captures(option, subject) for option in pattern.patterns]
            return {name: forms.either([it[name] for it in options]) for name in options[0]}

        captures = {}
        inner = getattr(pattern, "patterns", [])
        values: list = []
        if syntax in ("MatchAs", "MatchStar"):
            captures = {pattern.name: subject} if pattern.name else {}
            inner = [pattern.pattern] if getattr(pattern, "pattern", None) else []
            values = [subject]
        elif syntax == "MatchSequence":
            values = split_sequence(subject, [type(it).__name__ == "MatchStar" for it in inner])
        elif syntax == "MatchMapping":
            captures = {pattern.rest: forms.some(subject)} if pattern.rest else {}
            values = [member(subject, self.encoded_key(key)) for key in pattern.keys]
        elif syntax == "MatchClass":
            name = last_name(pattern.cls)
            keys = [*self.declarations.records.get(name, ()), *[None] * len(inner)][: len(inner)]
            values = [subject if name in SELF_MATCHING else member(subject, key) for key in keys]
            values += [member(subject, key) for key in pattern.kwd_attrs]
            inner = inner + pattern.kwd_patterns

        for part, value in zip(inner, values):
            captures.update(self._captures(part, value))
        return captures


DESCRIBERS: dict[str, Any] = {
    **dict.fromkeys(("Assign", "AnnAssign"), Flows._assignment),
    "AugAssign": Flows._augmented,
    "Delete": Flows._deletion,
    "Expr": Flows._expression,
    **dict.fromkeys(("Return", "Lambda"), Flows._return),
    **dict.fromkeys(("For", "AsyncFor"), Flows._loop),
    **dict.fromkeys(("With", "AsyncWith"), Flows._with),
    **dict.fromkeys(("If", "While", "Match", "Raise", "Assert"), Flows._header),
    "ExceptHandler": Flows._handler,
    "match_case": Flows._case,
}


def _overlaps(writes: list[list], reads: list[list]) -> bool:
    return any(read[: len(write)] == write for write in writes for read in reads)
