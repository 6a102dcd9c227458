#!/usr/bin/env python3
"""Draws findings on which to evaluate stories and the debugger (see README.md)."""

from __future__ import annotations

import argparse
import difflib
import json
import os
import random
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import tomllib
from unswitch import unswitch

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "tests"), str(ROOT / "benches/bugs")]

from harness.lessons import SOURCES, mistakes, node_lessons, started
from hunt import BROKEN, LAYOUTS, Variant, load_bugs, prepare

HELD_OUT_FILE = Path(__file__).with_name("held-out-bugs.txt")
# The seeds of the shuffles of mistakes and of bugs, and that of the lessons' checks.
MISTAKE_SEED = 2
BUG_SEED = 158
CHECK_SEED = 1
# The number of findings from each language's lessons.
HELD_OUT_MISTAKES = {"python": 10, "typescript": 10, "go": 10}
DEVELOPMENT_MISTAKES = {"python": 36, "typescript": 8, "go": 6}
# These are in proportion to each language's planted bugs.
HELD_OUT_BUGS = {"python": 16, "javascript": 4, "go": 4}
# Hints for finding codes, such as a malformed reply, and for anomalies of performance.
IGNORED_HINTS = re.compile(r"SQ\d+|low-goodput|unbalanced|too-many-moved")


@dataclass(frozen=True)
class Mistake:
    """An entry of a lesson's mistakes.toml."""

    lesson: Path
    language: str
    entry: dict[str, Any]

    @property
    def key(self) -> str:
        """The name that the mistake has in every language."""
        return re.sub(r"-in-(go|typescript|javascript)$", "", self.entry["name"])

    @property
    def name(self) -> str:
        return f"{self.language}-{self.lesson.name[:2]}-{self.key}"

    def is_wrong_behavior(self) -> bool:
        hint = self.entry["hint"]
        is_budget = f"--assert {hint}" in (self.lesson / "lesson.toml").read_text()
        return not is_budget and not IGNORED_HINTS.match(hint)

    def install(self, squall: str, directory: Path) -> dict[str, Any]:
        """Writes the program and its diff, and returns their fields of finding.json."""
        with started(squall, self.lesson, self.language, self.entry) as source:
            shutil.copytree(source.parent, directory / "program")
            faulty = source.read_text().splitlines(keepends=True)

        solution = self.lesson / "solution" / self.language / source.name
        correct = solution.read_text().splitlines(keepends=True)
        write_diff(correct, faulty, source.name, directory)
        return {
            "language": self.language,
            "description": f"Lesson {self.lesson.name}: {self.key.replace('-', ' ')}",
            "source": source.name,
            "faulty_lines": changed_lines(correct, faulty),
        }

    def find(self, squall: str, program: Path) -> list[str] | None:
        """Returns the arguments that reproduce the failure, if there is one."""
        check = ["learn", "check", self.lesson.name]
        if self.entry["hint"].startswith("rule"):
            return [*check, "--rules"]

        options = ["--star", str(self.entry["star"]), "--seed", str(CHECK_SEED)]
        star = run(squall, program, *check, *options)
        return shrink(squall, program, "latest") if star.returncode == BROKEN else None


@dataclass(frozen=True)
class PlantedBug:
    """A bug of benches/bugs, written out without its switches."""

    variant: Variant

    @property
    def key(self) -> str:
        return str(self.variant.argument)

    @property
    def language(self) -> str:
        return str(LAYOUTS[self.variant.program.source.name][0])

    @property
    def name(self) -> str:
        return f"{self.language}-{self.variant}".replace("/", "-")

    def install(self, squall: str, directory: Path) -> dict[str, Any]:
        """Writes the program and its diff, and returns their fields of finding.json."""
        source = self.variant.program.source
        with prepare(squall, self.variant.program) as sandbox:
            shutil.copytree(sandbox.directory, directory / "program")

        correct = unswitch(source.read_text(), None).text
        faulty = unswitch(source.read_text(), self.key)
        (directory / "program" / source.name).write_text(faulty.text)
        write_diff(correct.splitlines(True), faulty.text.splitlines(True), source.name, directory)

        bugs = tomllib.loads((source.parent / "bugs.toml").read_text())["bug"]
        return {
            "language": self.language,
            "description": next(it["mistake"] for it in bugs if it["name"] == self.key),
            "source": source.name,
            "faulty_lines": faulty.faulty_lines,
        }

    def find(self, squall: str, program: Path) -> list[str] | None:
        """Returns the arguments that reproduce the failure, if there is one."""
        saved = self.variant.program.source.parent / "plans" / f"{self.key}.json"
        plan = json.loads(saved.read_text())
        del plan["knobs"]["args"]
        write_plan(plan, program)
        return shrink(squall, program, "plan.json")


def write_diff(correct: list[str], faulty: list[str], name: str, directory: Path) -> None:
    diff = difflib.unified_diff(correct, faulty, "correct", name)
    (directory / "mistake.diff").write_text("".join(diff))


def changed_lines(correct: list[str], faulty: list[str]) -> list[int]:
    """Returns line numbers in the faulty program. A deletion counts as its two neighbors."""
    numbers: set[int] = set()
    for kind, _, _, start, end in difflib.SequenceMatcher(None, correct, faulty).get_opcodes():
        if kind == "delete":
            numbers.update((start, start + 1))
        elif kind != "equal":
            numbers.update(range(start + 1, end + 1))
    return sorted(numbers)


def run(squall: str, program: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    command = [squall, *arguments]
    return subprocess.run(command, cwd=program, capture_output=True, text=True, check=False)


def copy_plan(path: Path, program: Path) -> None:
    write_plan(json.loads(path.read_text()), program)


def write_plan(plan: dict[str, Any], program: Path) -> None:
    """Writes plan.json with a relative path to the program, so that the finding can be moved."""
    script = next(program.glob("node.*"), None)
    plan["knobs"]["bin"] = f"./{script.name}" if script else "."
    (program / "plan.json").write_text(json.dumps(plan, indent=2) + "\n")


def shrink(squall: str, program: Path, failure: str) -> list[str] | None:
    """Shrinks a run or plan into plan.json, and returns the arguments that replay it."""
    if run(squall, program, "replay", failure, "--shrink").returncode != BROKEN:
        return None

    saved = program / "store/latest"
    needed = saved / "needed.json"
    copy_plan(needed if needed.exists() else saved / "plan.json", program)
    shutil.rmtree(program / "store")
    return ["replay", "plan.json"]


def collect(squall: str, candidate: Mistake | PlantedBug, directory: Path) -> bool:
    """Fills a finding's directory, and returns whether squall found a violation."""
    finding = candidate.install(squall, directory)
    program = directory / "program"
    arguments = candidate.find(squall, program)
    if arguments is None:
        return False

    report = run(squall, program, *arguments)
    if report.returncode != BROKEN:
        return False
    (directory / "old.txt").write_text(report.stdout + report.stderr)

    finding |= {"directory": program.name, "arguments": arguments, "run": None, "hash": None}
    if arguments[0] == "replay":
        saved = (program / "store/latest").resolve()
        finding["run"] = str(saved.relative_to(program))
        finding["hash"] = json.loads((saved / "results.json").read_text())["hash"]

        # A replay may add shims to the plan, and the hash depends on them.
        copy_plan(saved / "plan.json", program)

    (directory / "finding.json").write_text(json.dumps(finding, indent=2) + "\n")
    return True


def draw(squall: str, candidate: Mistake | PlantedBug, out: Path) -> bool:
    """Collects a finding unless it exists already, and returns whether there is one."""
    directory = out.resolve() / candidate.name
    if (directory / "finding.json").exists():
        return True

    # An interrupted draw may have left an incomplete finding.
    shutil.rmtree(directory, ignore_errors=True)
    if collect(squall, candidate, directory):
        return True

    print(f"not found: {candidate.name}", flush=True)
    shutil.rmtree(directory)
    return False


def planted_bugs() -> list[PlantedBug]:
    return [PlantedBug(variant) for variant in load_bugs(ROOT / "benches/bugs")]


def choose_held_out_bugs() -> list[PlantedBug]:
    """Returns a new held-out set."""
    chosen = []
    for language, count in HELD_OUT_BUGS.items():
        bugs = [bug for bug in planted_bugs() if bug.language == language]
        random.Random(BUG_SEED).shuffle(bugs)
        chosen += bugs[:count]
    return chosen


def draw_bugs(squall: str, held_out: Path, development: Path | None, jobs: int) -> None:
    """Collects the listed bugs in `held_out`, and all others in `development`."""
    names = set(HELD_OUT_FILE.read_text().split())
    bugs = {str(bug.variant): bug for bug in planted_bugs()}
    if unknown := names - bugs.keys():
        sys.exit(f"{HELD_OUT_FILE.name} lists unknown bugs: {', '.join(sorted(unknown))}")

    for chosen, out in ((names, held_out), (bugs.keys() - names, development)):
        if out:
            with ThreadPoolExecutor(jobs) as pool:
                draws = [pool.submit(draw, squall, bugs[name], out) for name in sorted(chosen)]
            count = sum(future.result() for future in draws)
            print(f"{out}: {count} of {len(chosen)} bugs", flush=True)


def shuffled_mistakes(language: str) -> Iterator[Mistake]:
    listed = [
        Mistake(lesson, language, entry)
        for lesson in node_lessons().values()
        for entry in mistakes(lesson, language)
    ]
    listed = [mistake for mistake in listed if mistake.is_wrong_behavior()]
    random.Random(MISTAKE_SEED).shuffle(listed)
    return iter(listed)


def draw_next_mistakes(
    squall: str, group: Iterator[Mistake], count: int, excluded: set[str], out: Path
) -> list[str]:
    """Collects the group's next `count` findings, and returns their keys."""
    keys = []
    for mistake in group:
        if mistake.key not in excluded and draw(squall, mistake, out):
            keys.append(mistake.key)
        if len(keys) == count:
            return keys
    sys.exit(f"a language has only {len(keys)} of {count} mistakes for {out}")


def draw_mistakes(squall: str, held_out: Path, development: Path | None, jobs: int) -> None:
    excluded = set(Path(__file__).with_name("excluded.txt").read_text().split())
    groups = {language: shuffled_mistakes(language) for language in SOURCES}

    # Both sets consume the same iterators, so the second continues where the first ended.
    for counts, out in ((HELD_OUT_MISTAKES, held_out), (DEVELOPMENT_MISTAKES, development)):
        if out:
            with ThreadPoolExecutor(jobs) as pool:
                draws = [
                    pool.submit(draw_next_mistakes, squall, group, counts[language], excluded, out)
                    for language, group in groups.items()
                ]
            keys = [key for future in draws for key in future.result()]
            excluded.update(keys)
            print(f"{out}: {len(keys)} mistakes", flush=True)


def main() -> None:
    kinds = {"bugs": draw_bugs, "mistakes": draw_mistakes}

    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("squall", metavar="SQUALL", nargs="?", help="the binary whose reports are the baseline")
    add("held_out", metavar="HELD_OUT", type=Path, nargs="?", help="the held-out set's directory")
    add(
        "development",
        metavar="DEVELOPMENT",
        type=Path,
        nargs="?",
        help="the development set's directory; without one, that set is not drawn",
    )
    add("--kind", choices=kinds, help="draw only this kind of finding")
    add("--jobs", metavar="N", type=int, default=os.cpu_count(), help="findings drawn at once")
    add("--choose-bugs", action="store_true", help="only print a new held-out set of bugs")
    options = parser.parse_args()

    if options.choose_bugs:
        print(*(bug.variant for bug in choose_held_out_bugs()), sep="\n")
        return
    if not options.held_out:
        parser.error("name an executable and a directory")
    if not (squall := shutil.which(options.squall)):
        parser.error(f"{options.squall} is not an executable")
    if options.jobs < 1:
        parser.error("--jobs must be positive")

    for kind in [options.kind] if options.kind else kinds:
        kinds[kind](os.path.abspath(squall), options.held_out, options.development, options.jobs)


if __name__ == "__main__":
    main()
