#!/usr/bin/env python3
"""Hunts for planted bugs, checks their correct twins, or replays their plans (see README.md)."""

from __future__ import annotations

import argparse
import itertools
import json
import os
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any, TypeVar

import tomllib

HERE = Path(__file__).resolve().parent
SETS = ("main", "first", "later", "newest", "held-out")
# The language for `squall new`, and the value of `--bin`, by the name of the program.
LAYOUTS = {
    "node.py": ("python", "./node.py"),
    "node.js": ("javascript", "./node.js"),
    "main.go": ("go", "."),
}
# The exit codes that are verdicts. Any other means that squall could not run the test.
HELD, BROKEN, UNKNOWN, NODE_ERROR = 0, 1, 2, 76
VERDICTS = {HELD: "held", BROKEN: "broken", UNKNOWN: "unknown", NODE_ERROR: "node error"}
INTERRUPTED = 130
# A hunt that is limited by CPU time never reaches this number of runs.
ENDLESS_RUNS = "1000000000"
POLL_SECONDS = 0.5

T = TypeVar("T")


@dataclass(frozen=True)
class Program:
    source: Path
    workload: str
    flags: tuple[str, ...]
    twins: tuple[str, ...]


@dataclass(frozen=True)
class Variant:
    """A program with a bug, or a correct twin."""

    program: Program
    argument: str | None
    set: str

    def __str__(self) -> str:
        folder = self.program.source.parent.name
        return f"{folder}/{self.argument}" if self.argument else folder


@dataclass(frozen=True)
class Output:
    """The result of a squall command with `--json`."""

    exit: int
    lines: dict[str, dict[str, Any]]  # the last line of each type
    stderr: str

    @classmethod
    def parse(cls, code: int, stdout: str, stderr: str) -> Output:
        lines = {line["type"]: line for line in map(json.loads, stdout.splitlines())}
        return cls(code, lines, stderr)

    @property
    def verdict(self) -> str:
        if self.exit in VERDICTS:
            return str(self.lines.get("verdict", {}).get("verdict", VERDICTS[self.exit]))
        return f"exit {self.exit} ({' '.join(self.stderr.split())})"


@dataclass(frozen=True)
class Finding:
    why: str
    strategy: str
    operations: int
    faults: int
    replays: bool


@dataclass(frozen=True)
class Hunt:
    variant: Variant
    seed: str
    output: Output
    seconds: float
    finding: Finding | None

    @property
    def runs(self) -> int:
        return int(self.output.lines.get("verdict", {}).get("schedules", {}).get("tried", 0))

    @property
    def failed(self) -> bool:
        """Whether the benchmark fails. A missed bug only lowers the score."""
        if self.variant.set == "twins":
            return self.output.exit != HELD or self.finding is not None
        return self.output.exit not in VERDICTS

    def __str__(self) -> str:
        if self.failed:
            status = "FAILED"
        elif self.variant.set == "twins":
            status = "passed"
        else:
            status = "found" if self.finding else "missed"
        line = f"{status:6}  {self.variant!s:48}  seed {self.seed}"
        line += f"  {self.seconds:5.1f} s  {self.runs:5} runs"
        if self.finding:
            line += f"  {self.finding.strategy}, "
            line += f"{self.finding.operations} operations, {self.finding.faults} faults, "
            line += "same hash" if self.finding.replays else "DIFFERENT HASH"
            return f"{line}: {self.finding.why}" if self.failed else line
        return line if self.output.exit == HELD else f"{line}  {self.output.verdict}"


@dataclass(frozen=True)
class PlanCheck:
    bug: Variant
    failed: bool
    details: str

    def __str__(self) -> str:
        return f"{'FAILED' if self.failed else 'passed'}  {self.bug!s:48}  {self.details}"


@dataclass(frozen=True)
class Sandbox:
    """A directory from `squall new` that contains a program and its saved runs."""

    squall: str
    directory: Path
    bin: str

    def run(self, verb: str, *arguments: str) -> Output:
        command = [self.squall, verb, "--json", *arguments]
        done = subprocess.run(
            command, cwd=self.directory, capture_output=True, text=True, check=False
        )
        return Output.parse(done.returncode, done.stdout, done.stderr)

    def hunt_for_cpu_time(self, limit: float, *arguments: str) -> tuple[Output, float]:
        """Interrupts a hunt after `limit` CPU-seconds. Also returns the time that it used."""
        command = [self.squall, "hunt", "--json", "--no-shrink", "--runs", ENDLESS_RUNS, *arguments]
        stdout, stderr = self.directory.with_name("stdout"), self.directory.with_name("stderr")
        with stdout.open("w") as out, stderr.open("w") as err:
            process = subprocess.Popen(command, cwd=self.directory, stdout=out, stderr=err)

        # Like `--budget`, the limit excludes the build, which precedes the first line of output.
        start = total = 0.0
        is_over = False
        while not is_over and process.poll() is None:
            time.sleep(POLL_SECONDS)
            total = max(total, cpu_seconds(process.pid))
            if stdout.stat().st_size == 0:
                start = total
            # Explaining a finding that has not been shrunk can take longer than the search.
            is_saved = any(self.directory.glob("store/*/*/finding.json"))
            # An interruption would cut the finding's run short, and so change its hash.
            is_saving = any(self.directory.glob("store/*/*/trace.jsonl"))
            is_over = is_saved or (total - start >= limit and not is_saving)
        process.send_signal(signal.SIGINT)
        output = Output.parse(process.wait(), stdout.read_text(), stderr.read_text())

        if output.exit == INTERRUPTED and is_over and "verdict" in output.lines:
            output = Output(exit_without_interruption(output), output.lines, output.stderr)
        return output, total - start


def exit_without_interruption(output: Output) -> int:
    verdict = output.lines["verdict"]
    runs = verdict["schedules"]
    for code in (BROKEN, NODE_ERROR):
        if VERDICTS[code] in runs:
            return code
    is_doubtful = verdict["not_reproduced"] or verdict["unserved"] or "held" not in runs
    return UNKNOWN if is_doubtful else HELD


def cpu_seconds(root: int) -> float:
    """Returns the CPU time of a process and its descendants, including those that have ended."""
    ticks: Counter[int] = Counter()
    children = defaultdict(list)
    for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
        with suppress(OSError), open(f"/proc/{pid}/stat", "rb") as file:
            # proc(5) lists the fields: the parent is the 4th, and the times are the 14th to 17th.
            fields = file.read().rpartition(b")")[2].split()
            children[int(fields[1])].append(pid)
            ticks[pid] = sum(map(int, fields[11:15]))

    def subtree(pid: int) -> int:
        return ticks[pid] + sum(map(subtree, children[pid]))

    return subtree(root) / os.sysconf("SC_CLK_TCK")


@contextmanager
def prepare(squall: str, program: Program) -> Iterator[Sandbox]:
    language, executable = LAYOUTS[program.source.name]
    with tempfile.TemporaryDirectory(prefix="bugs-") as parent:
        directory = Path(parent, "node")
        # Only the starter depends on the workload, and some workloads have none.
        command = [squall, "new", language, "echo", "--dir", str(directory)]
        subprocess.run(command, stdout=subprocess.DEVNULL, check=True)
        shutil.copyfile(program.source, directory / program.source.name)
        yield Sandbox(squall, directory, executable)


def hunt(variant: Variant, seed: str, options: argparse.Namespace) -> Hunt:
    program = variant.program
    with prepare(options.squall, program) as sandbox:
        flags = [program.workload, "--bin", sandbox.bin, "--jobs", "1", "--seed", seed]
        flags += program.flags
        arguments = ["--", variant.argument] if variant.argument else []
        if options.cpu:
            output, seconds = sandbox.hunt_for_cpu_time(float(options.budget), *flags, *arguments)
        else:
            limit = ["--runs", options.runs] if options.runs else ["--budget", options.budget]
            start = time.monotonic()
            output = sandbox.run("hunt", *flags, *limit, *arguments)
            seconds = time.monotonic() - start

        finding = None
        if output.exit == BROKEN and (found := output.lines.get("counterexample")):
            replay = sandbox.run("replay", found["run"]).lines.get("verdict", {})
            replays = "hash" in replay and replay["hash"] == found["hash"]
            faults = sum(found["faults"].values())
            finding = Finding(found["why"], found["strategy"], found["operations"], faults, replays)
        return Hunt(variant, seed, output, seconds, finding)


def check_plan(squall: str, bug: Variant) -> PlanCheck:
    path = bug.program.source.parent / "plans" / f"{bug.argument}.json"
    if not path.exists():
        return PlanCheck(bug, True, "no plan")
    plan = json.loads(path.read_text())
    if plan["knobs"].get("args") != [bug.argument]:
        return PlanCheck(bug, True, "the plan's args do not select this bug")
    with prepare(squall, bug.program) as sandbox:
        # `--bin` would discard the knob `progress`, which some plans need.
        plan["knobs"]["bin"] = str(sandbox.directory / sandbox.bin)
        (sandbox.directory / "bug.json").write_text(json.dumps(plan))
        del plan["knobs"]["args"]
        plan.pop("expect", None)
        (sandbox.directory / "twin.json").write_text(json.dumps(plan))
        buggy, twin = sandbox.run("replay", "bug.json"), sandbox.run("replay", "twin.json")
    # A twin that crashes or cannot run proves nothing about the plan.
    passed = buggy.verdict == "broken" and twin.exit in (HELD, UNKNOWN)
    return PlanCheck(bug, not passed, f"{buggy.verdict} with the bug, {twin.verdict} without")


def load_bugs(directory: Path) -> Iterator[Variant]:
    for path in sorted(directory.resolve().glob("*/bugs.toml")):
        table = tomllib.loads(path.read_text())
        flags, twins = tuple(table.get("flags", ())), tuple(table.get("twins", ()))
        program = Program(path.parent / table["program"], table["workload"], flags, twins)
        for bug in table["bug"]:
            if bug["set"] not in SETS:
                sys.exit(f"{path}: unknown set {bug['set']}")
            yield Variant(program, bug["name"], bug["set"])


def twins_of(bugs: Sequence[Variant]) -> list[Variant]:
    programs = dict.fromkeys(bug.program for bug in bugs)
    return [Variant(it, argument, "twins") for it in programs for argument in (None, *it.twins)]


def pin_thread(numbers: Iterator[int]) -> None:
    """Gives the hunts of this thread a core of their own. Two of them might otherwise share one."""
    if sys.platform == "linux":
        cores = sorted(os.sched_getaffinity(0))
        os.sched_setaffinity(0, {cores[next(numbers) % len(cores)]})


def run_all(tasks: Sequence[Callable[[], T]], options: argparse.Namespace) -> list[T]:
    """Runs the tasks in parallel, and prints each result as soon as it is known."""
    pin = None if options.cpu else partial(pin_thread, itertools.count())
    pool = ThreadPoolExecutor(options.jobs, initializer=pin)
    results = []
    try:
        for future in as_completed([pool.submit(task) for task in tasks]):
            results.append(future.result())
            if not options.json:
                print(results[-1], flush=True)
    finally:
        pool.shutdown(cancel_futures=True)
    return results


def median(values: Sequence[float]) -> float | None:
    return round(statistics.median(values), 1) if values else None


def summarize(hunts: Sequence[Hunt]) -> dict[str, float | None]:
    """Returns the score of one set. The medians cover only the hunts that found their bug."""
    found = [it for it in hunts if it.finding]
    findings = [it.finding for it in hunts if it.finding]
    return {
        "bugs": len({it.variant for it in hunts}),
        "bugs_found": len({it.variant for it in found}),
        "hunts": len(hunts),
        "found": len(found),
        "same_hash": sum(it.replays for it in findings),
        "failed": sum(it.failed for it in hunts),
        "median_seconds": median([it.seconds for it in found]),
        "median_runs": median([it.runs for it in found]),
        "median_operations": median([it.operations for it in findings]),
        "median_faults": median([it.faults for it in findings]),
    }


def summarize_strategies(hunts: Sequence[Hunt]) -> dict[str, dict[str, Any]]:
    """Divides the time of each hunt among its strategies, in proportion to their events."""
    seconds: defaultdict[str, float] = defaultdict(float)
    for it in hunts:
        events = it.output.lines.get("verdict", {}).get("strategy_events", {})
        for name, count in events.items():
            seconds[name] += it.seconds * count / max(1, sum(events.values()))

    found = Counter(it.finding.strategy for it in hunts if it.finding)
    return {
        f"strategy {name}": {"found": found[name], "cpu_seconds": round(spent, 1)}
        for name, spent in sorted(seconds.items())
    }


def measure(bugs: Sequence[Variant], options: argparse.Namespace) -> dict[str, dict[str, Any]]:
    """Runs the selected mode, and returns a summary for each set."""
    squall = options.squall
    if options.plans:
        checks = run_all([partial(check_plan, squall, bug) for bug in bugs], options)
        return {"plans": {"bugs": len(checks), "failed": sum(it.failed for it in checks)}}
    tasks = [
        partial(hunt, variant, seed, options)
        for variant in (twins_of(bugs) if options.twins else bugs)
        for seed in options.seeds.split(",")
    ]
    hunts = run_all(tasks, options)
    if options.twins:
        return {"twins": {"hunts": len(hunts), "failed": sum(it.failed for it in hunts)}}
    by_set = {name: [it for it in hunts if it.variant.set == name] for name in SETS}
    summaries = {name: summarize(members) for name, members in by_set.items() if members}
    return summaries | (summarize_strategies(hunts) if options.cpu else {})


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("squall", metavar="SQUALL", help="the squall binary")
    add("--set", default=",".join(SETS), help="sets of bugs (default: %(default)s)")
    add("--only", default="", metavar="A,B", help="select bugs whose PROGRAM/BUG contains A or B")
    add("--dir", type=Path, default=HERE, help="the directory of the programs (default: this one)")
    add("--seeds", default="1", help="one hunt for each of these seeds (default: %(default)s)")
    add("--budget", default="60", help="seconds per hunt (default: %(default)s)")
    limit = parser.add_mutually_exclusive_group().add_argument
    limit("--cpu", action="store_true", help="count the budget in CPU time, and do not shrink")
    limit("--runs", metavar="N", help="limit each hunt to N runs instead of a time")
    add("--jobs", type=int, default=os.cpu_count() or 1, help="parallel hunts (default: all cores)")
    add("--json", action="store_true", help="print only the summary, as one line")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--twins", action="store_true", help="hunt the correct twins instead")
    mode.add_argument("--plans", action="store_true", help="replay plans with and without the bug")
    options = parser.parse_args()

    if not (squall := shutil.which(options.squall)):
        parser.error(f"{options.squall} is not an executable")
    options.squall = os.path.abspath(squall)
    if options.jobs < 1:
        parser.error("--jobs must be at least 1")
    if options.cpu and sys.platform != "linux":
        parser.error("--cpu needs Linux")
    sets = options.set.split(",")
    if unknown := [name for name in sets if name not in SETS]:
        parser.error(f"unknown set {unknown[0]}; the sets are {', '.join(SETS)}")
    bugs = [bug for bug in load_bugs(options.dir) if bug.set in sets]
    bugs = [bug for bug in bugs if any(text in str(bug) for text in options.only.split(","))]
    if not bugs:
        parser.error("no bug matches --set and --only")

    summaries = measure(bugs, options)
    if options.json:
        print(json.dumps(summaries))
    else:
        for name, summary in summaries.items():
            known = [(key, value) for key, value in summary.items() if value is not None]
            print(f"{name}:", ", ".join(f"{key.replace('_', ' ')} {it:g}" for key, it in known))
    return int(any(summary.get("failed") for summary in summaries.values()))


if __name__ == "__main__":
    sys.exit(main())
