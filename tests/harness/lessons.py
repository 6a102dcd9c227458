"""Sets up a lesson's directory with its sample solution, or with one of its listed mistakes."""

from __future__ import annotations

import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import tomllib

LESSONS = Path(__file__).resolve().parents[2] / "lessons"
SOURCES = {"python": "node.py", "typescript": "node.ts", "go": "main.go"}


def node_lessons() -> dict[int, Path]:
    """Returns the directory of each lesson on nodes, by number."""
    directories = sorted(it.parents[2] for it in LESSONS.glob("*/solution/python/node.py"))
    return {int(it.name[:2]): it for it in directories}


def mistakes(lesson: Path, language: str) -> list[dict[str, Any]]:
    """Returns the mistakes that are edits to the solution and fail a star."""
    listed = tomllib.loads((lesson / "mistakes.toml").read_text()).get("mistake", [])
    edits = [it for it in listed if "star" in it and "program" not in it]
    return [it for it in edits if it.get("language", "python") == language]


@contextmanager
def started(
    squall: str, lesson: Path, language: str, mistake: dict[str, Any] | None = None
) -> Iterator[Path]:
    """Yields the program's source file, in a new course directory."""
    text = (lesson / "solution" / language / SOURCES[language]).read_text()
    for old, new in mistake["changes"] if mistake else []:
        assert old in text, f"{lesson.name}: the solution lacks {old!r}"
        text = text.replace(old, new)

    with tempfile.TemporaryDirectory(prefix="course-") as home:
        command = [squall, "learn", "start", lesson.name, "--lang", language]
        subprocess.run(command, cwd=home, stdout=subprocess.DEVNULL, check=True)
        source = Path(home, lesson.name, SOURCES[language])
        source.write_text(text)
        yield source
