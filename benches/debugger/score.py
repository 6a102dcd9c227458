#!/usr/bin/env python3
"""Measures how often stories show a faulty line, compared with chance (see README.md)."""

from __future__ import annotations

import argparse
import json
import math
import os
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from itertools import takewhile
from pathlib import Path
from typing import Any

# The exit code of a run that violates a guarantee or a rule.
BROKEN = 1
STORY_HEADING = "  What happened"
# A step begins with its number or its mark. The story's other lines are indented further.
STORY_LINE = re.compile(r" {3}|  [\d*]|$")
# A line of code follows its location after two spaces. A location in a sentence does not count.
CITATION = re.compile(r" +(?:[^\w\s]+ +)?(\S+):(\d+)  \S")
LESSON_NAME = re.compile(r"Lesson (\S+):")


@dataclass(frozen=True)
class Finding:
    """A directory that draw.py has written."""

    name: str
    program: Path
    language: str
    # None for a planted bug.
    lesson: str | None
    source: str
    faulty_lines: frozenset[int]
    arguments: list[str]
    # None for a rule.
    hash: str | None

    @staticmethod
    def read(path: Path) -> Finding:
        fields = json.loads(path.read_text())
        lesson = LESSON_NAME.match(fields["description"])
        return Finding(
            name=path.parent.name,
            program=path.parent / fields["directory"],
            language=fields["language"],
            lesson=lesson[1] if lesson else None,
            source=fields["source"],
            faulty_lines=frozenset(fields["faulty_lines"]),
            arguments=fields["arguments"],
            hash=fields["hash"],
        )

    @property
    def kind(self) -> str:
        return "mistakes" if self.lesson else "bugs"


@dataclass
class Score:
    """One binary's story about one finding. Without a story, the lengths are None."""

    shows_faulty_line: bool = False
    # The probability that a random choice of as many executed lines shows a faulty one.
    chance: float = 0.0
    printed_lines: int | None = None
    source_lines: int | None = None
    # The CPU time of the experiments, if they were performed.
    seconds: float | None = None
    problems: list[str] = field(default_factory=list)

    def __str__(self) -> str:
        if self.printed_lines is None:
            return "no story"
        verdict = "shown" if self.shows_faulty_line else "missed"
        lengths = f"{self.printed_lines} rows, {self.source_lines} of source"
        cost = "" if self.seconds is None else f", {self.seconds:.1f} s"
        return f"{verdict}, chance {self.chance:.2f}, {lengths}{cost}"


# Each finding's scores, in the order of the binaries.
Results = list[tuple[Finding, list[Score]]]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("set", metavar="SET", type=Path, help="a directory of findings from draw.py")
    add("binaries", metavar="SQUALL", nargs="+", help="the binaries to compare")
    add("--only", metavar="PATTERN", default="", help="a regular expression for findings' names")
    add("--jobs", metavar="N", type=int, default=1, help="the number of parallel replays")
    add("--experiments", action="store_true", help="also count the lines of the experiments")
    add("--verbose", action="store_true", help="also print a row for each finding")
    add("--keep", metavar="DIR", type=Path, help="save reports and recordings in DIR/N/FINDING")
    options = parser.parse_args()

    if options.jobs < 1:
        parser.error("--jobs must be positive")
    binaries = []
    for name in options.binaries:
        if not (path := shutil.which(name)):
            parser.error(f"{name} is not an executable")
        binaries.append(os.path.abspath(path))

    try:
        pattern = re.compile(options.only)
    except re.error as error:
        parser.error(f"--only is not a regular expression: {error}")
    paths = sorted(options.set.glob("*/finding.json"))
    findings = [Finding.read(path) for path in paths if pattern.search(path.parent.name)]
    if not findings:
        parser.error(f"{options.set} has no {'matching ' if paths else ''}findings")

    def score_all(finding: Finding) -> list[Score]:
        scores = []
        for number, squall in enumerate(binaries, 1):
            kept = options.keep and options.keep / str(number) / finding.name
            scores.append(score(squall, finding, kept, options.experiments))
        return scores

    with ThreadPoolExecutor(options.jobs) as pool:
        results = list(zip(findings, pool.map(score_all, findings)))

    if options.verbose:
        rows = [[finding.name, *map(str, scores)] for finding, scores in results]
        print_table(["finding", *options.binaries], rows)
        print()
    print_table(["", *options.binaries], list(summarize(results)))

    problems = [
        f"{finding.name}, with {squall}: {problem}"
        for finding, scores in results
        for squall, result in zip(options.binaries, scores)
        for problem in result.problems
    ]
    if problems:
        print("", *problems, sep="\n")
        sys.exit(1)


def score(squall: str, finding: Finding, kept: Path | None, has_experiments: bool) -> Score:
    """Reproduces a finding in a copy of its program, and scores the report."""
    with tempfile.TemporaryDirectory(prefix="score-") as parent:
        # squall recognizes a lesson by the name of its directory.
        program = Path(parent, finding.lesson or "node")
        shutil.copytree(finding.program, program, ignore=shutil.ignore_patterns("store"))

        # Output to a pipe has no colors, and squall's width does not depend on the terminal.
        done = subprocess.run(
            [squall, *finding.arguments],
            cwd=program,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )
        saved = program / "store/latest/recording.json"
        recording = read_json(saved)
        run_hash = read_json(program / "store/latest/results.json").get("hash")
        experiments, seconds = "", None
        if has_experiments and recording:
            experiments, seconds = run_experiments(squall, program)

        if kept:
            kept.mkdir(parents=True, exist_ok=True)
            (kept / "report.txt").write_text(done.stdout + done.stderr + experiments)
            (kept / "recording.json").unlink(missing_ok=True)
            if recording:
                shutil.copyfile(saved, kept / "recording.json")

    if done.returncode != BROKEN:
        return Score(problems=[f"not reproduced (exit code {done.returncode})"])

    result = Score(seconds=seconds)
    if finding.hash and run_hash != finding.hash:
        result.problems.append(f"the hash is {run_hash}, not {finding.hash}")
    statements = find_statements(recording, finding.source)
    if not statements:
        result.problems.append(f"not recorded: {recording.get('notice') or 'no reason given'}")

    story = cut_story(done.stdout)
    if not story:
        result.problems.append("the report has no story")
        return result

    rows = [*story, *experiments.splitlines()]
    citations = [(found[1], int(found[2])) for found in map(CITATION.match, rows) if found]
    result.printed_lines = len(story)
    result.source_lines = len(citations)

    def is_faulty(line: int) -> bool:
        return not finding.faulty_lines.isdisjoint(covered_lines(statements, line))

    cited = {line for file, line in citations if file == finding.source}
    result.shows_faulty_line = any(map(is_faulty, cited))

    executed = executed_lines(recording, finding.source)
    result.chance = hit_probability(len(executed), sum(map(is_faulty, executed)), len(cited))
    return result


def run_experiments(squall: str, program: Path) -> tuple[str, float]:
    """Returns the output for the latest run, and the CPU time of squall and its nodes."""
    with subprocess.Popen(
        [squall, "debug", "--experiments"],
        cwd=program,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    ) as process:
        assert process.stdout
        output = process.stdout.read()
        _, _, usage = os.wait4(process.pid, 0)
    return output, usage.ru_utime + usage.ru_stime


def hit_probability(total: int, faulty: int, drawn: int) -> float:
    """Returns the probability of a faulty line among `drawn` distinct ones (hypergeometric)."""
    drawn = min(drawn, total)
    return 1 - math.comb(total - faulty, drawn) / math.comb(total, drawn)


def read_json(path: Path) -> dict[str, Any]:
    """Returns a file's object, which is empty if there is no file."""
    return json.loads(path.read_text()) if path.is_file() else {}


def cut_story(report: str) -> list[str]:
    """Returns the lines of the report's first story, without its heading."""
    lines = report.partition(STORY_HEADING + "\n")[2].splitlines()
    return "\n".join(takewhile(STORY_LINE.match, lines)).rstrip().splitlines()


def recorded_events(recording: dict[str, Any]) -> Iterator[tuple[int, list[Any]]]:
    """Yields each event with the number of its process."""
    for step in recording.get("steps", []):
        for batch in step.get("batches", []):
            for event in batch:
                # A long recording replaces its first steps with their sources and frames.
                for inner in event[1] if event[0] == "snapshot" else [event]:
                    yield step["process"], inner


def find_statements(recording: dict[str, Any], source: str) -> list[dict[str, Any]]:
    """Returns the recorder's descriptions of a file's statements."""
    for _, event in recorded_events(recording):
        if event[0] == "source" and event[2]["path"] == source:
            return list(event[2]["statements"])
    return []


def executed_lines(recording: dict[str, Any], source: str) -> set[int]:
    """Returns the first lines of a file's statements that ran on any node."""
    # Each process numbers its own files and frames.
    files: dict[tuple[int, int], dict[str, Any]] = {}
    frame_files: dict[tuple[int, int], dict[str, Any]] = {}

    lines = set()
    for process, event in recorded_events(recording):
        if event[0] == "source":
            files[process, event[1]] = event[2]
        elif event[0] == "call":
            frame_files[process, event[1]] = files[process, event[2]]
        elif event[0] == "line" and (file := frame_files[process, event[1]])["path"] == source:
            lines.add(file["statements"][event[2]]["line"])
    return lines


def covered_lines(statements: list[dict[str, Any]], cited: int) -> set[int]:
    """Returns the lines of the statements that begin at a cited line."""

    def span(statement: dict[str, Any]) -> set[int]:
        return set(range(statement["line"], statement.get("end", statement["line"]) + 1))

    # A callback's body lies within the statement that passes it, but has statements of its own.
    own = [span(statement) for statement in statements if statement["line"] == cited]
    later = [span(statement) for statement in statements if statement["line"] > cited]
    return {cited}.union(*own).difference(*later)


def summarize(results: Results) -> Iterator[list[str]]:
    """Yields the rows of the table."""

    def row(title: str, selected: Results, cell: Callable[[Sequence[Score]], str]) -> list[str]:
        return [title, *map(cell, zip(*(scores for _, scores in selected)))]

    def printed(scores: Sequence[Score]) -> str:
        return format_lengths([result.printed_lines for result in scores])

    def source(scores: Sequence[Score]) -> str:
        return format_lengths([result.source_lines for result in scores])

    def seconds(scores: Sequence[Score]) -> str:
        return format_lengths([it.seconds and round(it.seconds, 1) for it in scores])

    for kind in ("mistakes", "bugs"):
        of_kind = [(finding, scores) for finding, scores in results if finding.kind == kind]
        if not of_kind:
            continue

        yield row(f"{kind} whose faulty line is shown", of_kind, format_hits)
        for language in sorted({finding.language for finding, _ in of_kind}):
            selected = [pair for pair in of_kind if pair[0].language == language]
            yield row(f"  {language}", selected, format_hits)
        yield row("  rows: median (maximum)", of_kind, printed)
        yield row("  source lines: median (maximum)", of_kind, source)
        if any(result.seconds for _, scores in of_kind for result in scores):
            yield row("  experiments, CPU-s: median (maximum)", of_kind, seconds)


def format_hits(scores: Sequence[Score]) -> str:
    count = sum(result.shows_faulty_line for result in scores)
    expected = sum(result.chance for result in scores)
    return f"{count} of {len(scores)}, {expected:.1f} by chance"


def format_lengths(lengths: Sequence[float | None]) -> str:
    known = [length for length in lengths if length is not None]
    return f"{statistics.median(known):g} ({max(known)})" if known else "no story"


def print_table(heading: list[str], rows: list[list[str]]) -> None:
    """Prints Markdown whose columns are aligned."""
    widths = [max(map(len, column)) for column in zip(heading, *rows)]
    rule = ["-" * widths[0], *("-" * (width - 1) + ":" for width in widths[1:])]
    for title, *cells in (heading, rule, *rows):
        padded = [title.ljust(widths[0]), *map(str.rjust, cells, widths[1:])]
        print(f"| {' | '.join(padded)} |")


if __name__ == "__main__":
    main()
