#!/usr/bin/env python3
"""Hunts for the bug of each held-out program, or checks the corrections (see README.md)."""

import argparse
import shutil
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent))

from bugs.hunt import BROKEN, HELD, NODE_ERROR, VERDICTS, Output, Program, Sandbox, prepare
from bugs.servers import cpu_seconds

APPLICATIONS = ("build-farm", "library", "packages", "preferences", "warehouse")
# The workload and the file of each node.
NODES = {
    "announcements": ("broadcast", "node.py"),
    "shards": ("lin-kv", "node.js"),
    "tally": ("pn-counter", "node.py"),
}
NAMES = (*APPLICATIONS, *NODES)


@contextmanager
def install(squall: str, name: str) -> Iterator[tuple[Sandbox, list[str]]]:
    """Copies a program to a temporary directory. Also yields the arguments that select it."""
    if name in NODES:
        workload, file = NODES[name]
        program = Program(HERE / name / file, workload, flags=(), twins=())
        with prepare(squall, program) as sandbox:
            yield sandbox, [workload, "--bin", sandbox.bin]
    else:
        with tempfile.TemporaryDirectory(prefix="held-out-") as parent:
            directory = Path(parent, name)
            # A hunt would try the findings in `store` first.
            skipped = shutil.ignore_patterns("corrected", "store")
            shutil.copytree(HERE / name, directory, ignore=skipped)
            yield Sandbox(squall, directory, bin=""), ["--cluster", "cluster.toml"]


def hunt(squall: str, name: str, options: argparse.Namespace) -> tuple[Output, float]:
    """Returns the result of one hunt, and its CPU time."""
    with install(squall, name) as (sandbox, target):
        if options.corrected:
            shutil.copytree(HERE / name / "corrected", sandbox.directory, dirs_exist_ok=True)

        limits = ["--jobs", "1", "--seed", options.seed, "--budget", options.budget]
        start = cpu_seconds()
        output = sandbox.run("hunt", *target, *limits)
        return output, cpu_seconds() - start


def status_of(output: Output, options: argparse.Namespace) -> str:
    if options.corrected:
        return "passed" if output.exit == HELD else "FAILED"
    if output.exit not in VERDICTS:
        return "FAILED"
    return "found" if output.exit in (BROKEN, NODE_ERROR) else "missed"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("squall", metavar="SQUALL", help="the squall binary")
    add("--only", choices=NAMES, metavar="NAME", help="hunt only this program")
    add("--corrected", action="store_true", help="hunt the corrections instead")
    add("--budget", default="60", metavar="S", help="seconds per hunt (default: %(default)s)")
    add("--seed", default="1", metavar="N", help="the seed of each hunt (default: %(default)s)")
    options = parser.parse_args()

    if not (executable := shutil.which(options.squall)):
        parser.error(f"{options.squall} is not an executable")
    squall = str(Path(executable).absolute())

    statuses = []
    for name in [options.only] if options.only else NAMES:
        output, seconds = hunt(squall, name, options)
        status = status_of(output, options)
        statuses.append(status)
        print(f"{status:6}  {name:13}  {seconds:5.1f} CPU-s  {output.verdict}", flush=True)

    goal = "passed" if options.corrected else "found"
    print(f"{goal} {statuses.count(goal)} of {len(statuses)}")
    return int("FAILED" in statuses)


if __name__ == "__main__":
    sys.exit(main())
