#!/usr/bin/env python3
"""Scores the debugger's stories on the mistakes of the projects' sessions (see README.md)."""

from __future__ import annotations

import argparse
import difflib
import json
import os
import random
import shutil
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import tomllib
from draw import changed_lines, run
from score import BROKEN, CITATION, covered_lines, cut_story, find_statements, read_json

ROOT = Path(__file__).resolve().parents[2]
HELD_OUT_FILE = Path(__file__).with_name("held-out-sessions.txt")
# The seed of the shuffle, and that of the sessions' checks.
DRAW_SEED = 140
CHECK_SEED = 1
LANGUAGES = ("python", "typescript")
HELD_OUT_PER_LANGUAGE = 10
INSTALLING = threading.Lock()


@dataclass(frozen=True)
class Mistake:
    """An entry of a session's mistakes.toml, in one language."""

    session: Path
    language: str
    entry: dict[str, Any]

    @property
    def key(self) -> tuple[str, str]:
        """The session's label and the mistake's name, which are the same in every language."""
        return self.session.name.split("-")[0], self.entry["name"]

    def __str__(self) -> str:
        return " ".join((self.language, *self.key))

    def install(self, squall: str, directory: Path) -> dict[str, list[int]]:
        """Writes the program and its diff, and returns the faulty lines of each file."""
        start = ["learn", "start", self.key[0], "--lang", self.language, "--dir", "program"]
        run(squall, directory, *start).check_returncode()
        program = directory / "program"
        shutil.copytree(self.session / "solution" / self.language, program, dirs_exist_ok=True)

        edits = self.entry[self.language]
        correct = {name: (program / name).read_text().splitlines(True) for name, _, _ in edits}
        for name, old, new in edits:
            (program / name).write_text((program / name).read_text().replace(old, new))

        faulty = {name: (program / name).read_text().splitlines(True) for name in correct}
        diffs = (difflib.unified_diff(correct[name], faulty[name], name, name) for name in correct)
        (directory / "mistake.diff").write_text("".join(line for diff in diffs for line in diff))
        return {name: changed_code(correct[name], faulty[name]) for name in correct}

    def find(self, squall: str, program: Path) -> tuple[list[str], str]:
        """Returns the arguments of the check that fails, and its report."""
        checks = [["--star", str(self.entry["star"]), "--seed", str(CHECK_SEED)]]

        # An invariant has the same hint as a rule, but only a run can break it.
        if self.entry["hint"].startswith("rule"):
            checks.insert(0, ["--rules"])
        for flags in checks:
            done = run(squall, program, "learn", "check", *flags)
            if done.returncode == BROKEN:
                break
        return ["learn", "check", *flags], done.stdout + done.stderr


def changed_code(correct: list[str], faulty: list[str]) -> list[int]:
    """Like `changed_lines`, but a statement that leaves a blank line counts as deleted."""
    numbers = [number for number, line in enumerate(faulty, 1) if line.strip()]
    old, new = ([line for line in lines if line.strip()] for lines in (correct, faulty))
    return [numbers[index - 1] for index in changed_lines(old, new) if 0 < index <= len(numbers)]


def shuffled_mistakes(language: str) -> list[Mistake]:
    mistakes = [
        Mistake(path.parent, language, entry)
        for path in sorted(ROOT.glob("lessons/projects/*/s*/mistakes.toml"))
        for entry in tomllib.loads(path.read_text())["mistake"]
    ]
    random.Random(DRAW_SEED).shuffle(mistakes)
    return mistakes


def draw() -> list[Mistake]:
    """Returns a new held-out set. Each language continues where the previous one has ended."""
    count = HELD_OUT_PER_LANGUAGE
    return [
        mistake
        for number, language in enumerate(LANGUAGES)
        for mistake in shuffled_mistakes(language)[number * count : (number + 1) * count]
    ]


def select(is_held_out: bool, language: str) -> list[Mistake]:
    """The development set lacks a held-out mistake in every language."""
    held_out = [tuple(line.split()) for line in HELD_OUT_FILE.read_text().splitlines()]
    mistakes = shuffled_mistakes(language)
    if is_held_out:
        return [mistake for mistake in mistakes if (language, *mistake.key) in held_out]
    return [mistake for mistake in mistakes if all(mistake.key != row[1:] for row in held_out)]


def collect(squall: str, mistake: Mistake, directory: Path, libraries: Path) -> dict[str, Any]:
    """Fills a finding's directory, and returns the contents of its finding.json."""
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir(parents=True)
    faulty_lines = mistake.install(squall, directory)
    program = directory / "program"
    share_libraries(mistake, program, libraries)

    arguments, report = mistake.find(squall, program)
    # As for nodes, the report of a crash has the exception, and leaves the story to the debugger.
    if not cut_story(report):
        report += run(squall, program, "debug").stdout
    (directory / "report.txt").write_text(report)
    finding = {"language": mistake.language, "faulty_lines": faulty_lines, "arguments": arguments}
    finding |= score(report, program, faulty_lines)
    (directory / "finding.json").write_text(json.dumps(finding, indent=2) + "\n")
    return finding


def share_libraries(mistake: Mistake, program: Path, libraries: Path) -> None:
    """Saves squall from installing the same packages for each mistake."""
    if mistake.language == "python":
        venv = [sys.executable, "-m", "venv", "--without-pip", "--system-site-packages", ".venv"]
        subprocess.run(venv, cwd=program, check=True)
        return

    shared = libraries / mistake.session.parent.name
    with INSTALLING:
        if not (shared / "node_modules").is_dir():
            shared.mkdir(parents=True, exist_ok=True)
            shutil.copy(program / "package.json", shared)
            subprocess.run(["npm", "install", "--silent"], cwd=shared, check=True)
    (program / "node_modules").symlink_to(shared / "node_modules")


def score(report: str, program: Path, faulty_lines: dict[str, list[int]]) -> dict[str, Any]:
    recording = read_json(program / "store/latest/recording.json")
    story = cut_story(report)
    citations = [(found[1], int(found[2])) for found in map(CITATION.match, story) if found]

    is_shown = any(
        covered_lines(find_statements(recording, file), line).intersection(faulty_lines[file])
        for file, line in citations
        if file in faulty_lines
    )
    return {"is_shown": is_shown, "rows": len(story), "source_lines": len(citations)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("squall", metavar="SQUALL", nargs="?", help="the binary to score")
    add("out", metavar="DIR", type=Path, nargs="?", help="the directory for the findings")
    add("--held-out", action="store_true", help="score that set instead of the development set")
    add("--languages", nargs="+", choices=LANGUAGES, default=LANGUAGES)
    add("--count", type=int, default=HELD_OUT_PER_LANGUAGE, help="the mistakes of each language")
    add("--jobs", type=int, default=1, help="the mistakes that are checked at once")
    add("--draw", action="store_true", help="only print a new held-out set")
    options = parser.parse_args()

    if options.draw:
        print(*draw(), sep="\n")
        return
    if not options.out or not (squall := shutil.which(options.squall)):
        parser.error("name an executable and a directory")

    out = options.out.resolve()

    def examine(mistake: Mistake) -> bool:
        # An interrupted run can be resumed.
        directory = out / str(mistake).replace(" ", "-")
        finding = read_json(directory / "finding.json")
        finding = finding or collect(os.path.abspath(squall), mistake, directory, out / "npm")

        verdict = "shown" if finding["is_shown"] else "missed"
        sizes = f"{finding['rows']} rows, {finding['source_lines']} of source"
        print(f"{mistake}: {verdict}, {sizes}", flush=True)
        return bool(finding["is_shown"])

    chosen = (select(options.held_out, name)[: options.count] for name in options.languages)
    with ThreadPoolExecutor(options.jobs) as pool:
        results = list(pool.map(examine, [mistake for some in chosen for mistake in some]))
    print(f"The story shows the faulty line in {sum(results)} of {len(results)}.")


if __name__ == "__main__":
    main()
