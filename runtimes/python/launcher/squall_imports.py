"""Finds the libraries that a script imports at its start, and compiles its own modules.

The imports are followed in the order in which they would run. They count only up to the first
statement that may be meant to affect a later import, such as a call of `load_dotenv`.
"""

from __future__ import annotations

import ast
import os
import sys
import types

DEFINITIONS = (ast.AsyncFunctionDef, ast.ClassDef, ast.FunctionDef, ast.Pass)


class Imports:
    def __init__(self, script: str) -> None:
        # Each module, with the names that are imported from it.
        self.libraries: list[tuple[str, list[str]]] = []
        # The code of the project's files, by their path and their contents.
        self.compiled: dict[tuple[str, bytes], types.CodeType] = {}
        self.has_syntax_error = False
        self._root = os.path.dirname(os.path.realpath(script))
        self._seen: set[str] = set()
        self._is_in_order = True
        self._scan(script, "")

    def _scan(self, path: str, package: str) -> None:
        if path in self._seen:
            return
        self._seen.add(path)
        with open(path, "rb") as file:
            source = file.read()
        try:
            tree = ast.parse(source, path)
            self.compiled[path, source] = compile(tree, path, "exec", dont_inherit=True)
        except (SyntaxError, ValueError):
            self.has_syntax_error, self._is_in_order = True, False
            return

        for statement in tree.body:
            if isinstance(statement, ast.Import):
                for alias in statement.names:
                    self._follow(alias.name, [])
            elif isinstance(statement, ast.ImportFrom):
                names = [alias.name for alias in statement.names]
                self._follow(_absolute_name(statement, package), names)
            elif not _only_defines(statement):
                self._is_in_order = False

    def _follow(self, module: str, names: list[str]) -> None:
        parts = module.split(".")
        candidates = [parts[: count + 1] for count in range(len(parts))]
        candidates += [[*parts, name] for name in names]
        is_loaded = parts[0] in sys.modules or parts[0] in sys.builtin_module_names
        files = [] if is_loaded else list(filter(None, map(self._find_file, candidates)))
        for path, package in files:
            self._scan(path, package)
        if not files and self._is_in_order:
            self.libraries.append((module, names))

    def _find_file(self, parts: list[str]) -> tuple[str, str] | None:
        """Returns the path of one of the project's modules, and the name of its package."""
        stem = os.path.join(self._root, *parts)
        for path, package in ((stem + "/__init__.py", parts), (stem + ".py", parts[:-1])):
            if os.path.isfile(path):
                return path, ".".join(package)
        return None


def _absolute_name(statement: ast.ImportFrom, package: str) -> str:
    if not statement.level:
        return statement.module or ""
    base = package.rsplit(".", statement.level - 1)[0]
    return ".".join(filter(None, (base, statement.module)))


def _only_defines(statement: ast.stmt) -> bool:
    if isinstance(statement, ast.Assign):
        return all(isinstance(target, (ast.Name, ast.Tuple)) for target in statement.targets)
    if isinstance(statement, ast.AnnAssign):
        return isinstance(statement.target, ast.Name)
    if isinstance(statement, ast.Expr):
        return isinstance(statement.value, ast.Constant)
    if isinstance(statement, ast.If):
        test = ast.unparse(statement.test)
        return not statement.orelse and test.endswith(("TYPE_CHECKING", "== '__main__'"))
    return isinstance(statement, DEFINITIONS) or type(statement).__name__ == "TypeAlias"
