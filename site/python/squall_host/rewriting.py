"""Rewrites syntax trees so that a program can be killed and suspended. Positions do not change."""

from __future__ import annotations

import ast
from typing import Any

from .process import ALIVE

# The built-ins that rewritten code uses. `main.py` defines them.
KILLED = "__squall_killed__"
CALL = "__squall_call__"
ITERATE = "__squall_iterate__"
GENERATOR = "__squall_generator__"

ITEM = "__squall_item__"


def add_kill_checks(tree: ast.Module) -> None:
    """Keeps a dead program from handling exceptions and from cleaning up."""
    for node in list(ast.walk(tree)):
        is_finalizer = isinstance(node, ast.FunctionDef) and node.name == "__del__"
        if is_finalizer or isinstance(node, ast.ExceptHandler):
            prepend_kill_check(vars(node)["body"])
        elif isinstance(node, ast.Try) and node.finalbody:
            prepend_kill_check(node.finalbody)
        elif isinstance(node, (ast.For, ast.While)) and can_suppress_exceptions(node):
            prepend_kill_check(node.body)


def can_suppress_exceptions(loop: ast.AST) -> bool:
    return any(isinstance(node, ast.With) for node in ast.walk(loop))


def prepend_kill_check(body: list[ast.stmt]) -> None:
    body.insert(0, parse_statement(f"if not {ALIVE}: raise {KILLED}", body[0]))


def make_script_resumable(tree: ast.Module, uses_library: bool) -> None:
    # The usual program waits only in a final `node.run()`. The rest then runs at full speed.
    if uses_library and is_run_call(tree.body[-1]):
        ResumableScope().visit(tree.body[-1])
    else:
        ResumableScope().visit(tree)
    ast.fix_missing_locations(tree)


def is_run_call(statement: ast.stmt) -> bool:
    return isinstance(statement, ast.Expr) and ast.unparse(statement) == "node.run()"


def make_function_resumable(tree: ast.Module, name: str, line: int) -> bool:
    """Rewrites one function. Returns false unless its name and first line identify it."""
    matches: list[Any] = [node for node in ast.walk(tree) if identify(node) == (name, line)]
    if len(matches) != 1:
        return False

    function = matches[0]
    if isinstance(function, ast.Lambda):
        function.body = ResumableScope(ast.YieldFrom).visit(function.body)
    else:
        function.body = [ResumableScope().visit(statement) for statement in function.body]
        function.__class__ = ast.AsyncFunctionDef
    ast.fix_missing_locations(tree)
    return True


def identify(node: ast.AST) -> tuple[str, int] | None:
    """Returns the name and the first line that a function's code object has."""
    if isinstance(node, ast.Lambda):
        return "<lambda>", node.lineno
    if isinstance(node, ast.FunctionDef):
        return node.name, node.decorator_list[0].lineno if node.decorator_list else node.lineno
    return None


class ResumableScope(ast.NodeTransformer):
    """Lets each call and loop of one scope wait for input; see `resumable.py`."""

    def __init__(self, wait: type[ast.Await | ast.YieldFrom] = ast.Await) -> None:
        self._wait = wait  # a lambda cannot use `await`

    def keep(self, node: ast.AST) -> ast.AST:
        return node

    visit_FunctionDef = visit_AsyncFunctionDef = visit_Lambda = keep
    visit_ClassDef = visit_TypeAlias = keep

    def visit_AnnAssign(self, node: ast.AnnAssign) -> ast.AST:
        # An annotation is a scope of its own.
        if node.value:
            node.value = self.visit(node.value)
        return node

    def visit_Call(self, node: ast.Call) -> ast.AST:
        """Turns `f(x)` into `(await CALL(f, x))()`."""
        self.generic_visit(node)
        call = ast.Call(ast.Name(CALL, ast.Load()), [node.func, *node.args], node.keywords)
        return ast.copy_location(ast.Call(self._wait(call), [], []), node)

    def visit_For(self, node: ast.For) -> ast.AST:
        self.generic_visit(node)
        loop = ast.AsyncFor(node.target, wrap(ITERATE, node.iter), node.body, node.orelse)
        return ast.copy_location(loop, node)

    def visit_comprehension(self, node: ast.comprehension) -> ast.AST:
        self.generic_visit(node)
        return ast.comprehension(node.target, wrap(ITERATE, node.iter), node.ifs, is_async=1)

    def visit_GeneratorExp(self, node: ast.GeneratorExp) -> ast.AST:
        self.generic_visit(node)
        return wrap(GENERATOR, node)

    def visit_Expr(self, node: ast.Expr) -> ast.AST:
        if not isinstance(node.value, ast.YieldFrom):
            return self.generic_visit(node)

        # An asynchronous generator cannot use `yield from`.
        loop = parse_statement(f"for {ITEM} in (): yield {ITEM}", node)
        assert isinstance(loop, ast.For)
        loop.iter = node.value.value
        return self.visit_For(loop)


def wrap(function: str, argument: ast.expr) -> ast.expr:
    return ast.copy_location(ast.Call(ast.Name(function, ast.Load()), [argument], []), argument)


def parse_statement(text: str, place: ast.AST) -> ast.stmt:
    statement = ast.parse(text).body[0]
    for node in ast.walk(statement):
        ast.copy_location(node, place)
    return statement
