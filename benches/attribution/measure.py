#!/usr/bin/env python3
"""Measures how many calls of generated applications squall attributes, and how many wrongly.

The last line is a summary in JSON. The exit code is 1 if a call has the wrong request, if fewer
than 90 % of all calls have one, or if observing a run has changed its hash.
"""

from __future__ import annotations

import argparse
import json
import random
import re
import shutil
import subprocess
import sys
import tempfile
from collections import Counter
from pathlib import Path
from typing import Any

import designs

HERE = Path(__file__).resolve().parent
ATTRIBUTED_MIN = 0.9
BURST_INTERVAL_US = 600_000
CLIENTS = 10
TAG = re.compile(r"\bzq([a-jz]+)\b")
INVOCATION = re.compile(r'^\{:index (\d+),.* :type :invoke,.*"number" (\d+)', re.MULTILINE)
OBSERVATIONS = ("handler", "sender", "worker")


def run(directory: Path, *command: str) -> str:
    done = subprocess.run(command, cwd=directory, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"{' '.join(command)} failed:\n{done.stdout}{done.stderr}")
    return done.stdout


def read_lines(path: Path) -> list[dict[str, Any]]:
    return [json.loads(line) for line in path.read_text().splitlines()]


def add_bursts(plan: dict[str, Any], draw: random.Random, count: int) -> dict[str, Any]:
    """Replaces a plan's load by bursts of 4 to 10 requests, each within 0, 2 or 10 ms."""
    asks: list[dict[str, Any]] = []
    for burst in range(count):
        spread_us = draw.choice([0, 2_000, 10_000])
        for delay_us in sorted(draw.randint(0, spread_us) for _ in range(draw.randint(4, CLIENTS))):
            at_us = 1_000 + burst * BURST_INTERVAL_US + delay_us
            asks.append({"at_us": at_us, "node": "app", "f": "@slot", "args": [str(len(asks))]})

    knobs = {name: value for name, value in plan["knobs"].items() if name != "recording"}
    return {
        **plan,
        "seed": str(draw.getrandbits(32)),
        "knobs": {**knobs, "asks": asks},
        "ops": {**plan["ops"], "from": 0, "to": 0},
        "phases": {**plan["phases"], "main_ms": count * BURST_INTERVAL_US // 1_000},
    }


def score(saved: Path, reader: str) -> Counter[str]:
    """Compares the requests that a story would name with the tags of the calls."""
    history = (saved / "history.edn").read_text()
    if ":type :fail" in history or ":type :info" in history:
        sys.exit(f"a request has failed:\n{history}")
    numbers = {int(index): int(number) for index, number in INVOCATION.findall(history)}
    assert len(set(numbers.values())) == len(numbers), "each request has its own number"
    activity = read_lines(saved / "node-logs/activity.jsonl")

    # The search has no observations, and follows guesses.
    with (saved / "unobserved.jsonl").open("w") as file:
        for line in activity:
            print(
                json.dumps({key: line[key] for key in line if key not in OBSERVATIONS}), file=file
            )
    observed = run(saved, reader, "trace.jsonl", "node-logs/activity.jsonl").splitlines()
    guessed = run(saved, reader, "trace.jsonl", "unobserved.jsonl").splitlines()

    counts: Counter[str] = Counter()
    for line, requests, guesses in zip(activity, observed, guessed, strict=True):
        tag = TAG.search(line.get("text", "")) if line["kind"] == "call" else None
        if not tag:
            continue
        actual = None if tag[1] == "z" else int("".join(str(ord(own) - 97) for own in tag[1]))
        named = numbers.get(json.loads(requests)["certain"])
        guess = numbers.get(json.loads(guesses)["likely"])

        # The requests that test a node's recovery are in no history, and count as background work.
        counts["calls" if actual in numbers.values() else "background"] += 1
        counts["attributed"] += named is not None and named == actual
        counts["wrong"] += named not in (None, actual)
        counts["wrong_by_timing"] += guess not in (None, actual)
    return counts


def describe(name: str, counts: Counter[str]) -> str:
    return (
        f"{name:46} {counts['bursts']:6} {counts['calls']:6} {counts['background']:10} "
        f"{counts['attributed'] / counts['calls']:10.1%} {counts['wrong']:5} "
        f"{counts['wrong_by_timing']:15}"
    )


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("squall", type=Path)
    parser.add_argument("reader", type=Path, help="the example `requests` of squall-view")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--bursts", type=int, default=10, help="for each application")
    parser.add_argument("--applications", type=int, default=9, help="for each runtime")
    parser.add_argument("--first", type=int, default=0, help="the first application's number")
    parser.add_argument("--runtime", action="append", choices=designs.RUNTIMES)
    parser.add_argument("--keep", type=Path, help="a new directory for the runs")
    return parser.parse_args()


def measure(options: argparse.Namespace, project: Path) -> dict[str, Counter[str]]:
    squall = str(options.squall.resolve())
    runtimes = options.runtime or ["threads", "asyncio", "node"]
    if "go" in runtimes:
        run(project, "go", "build", "goroutines.go")

    # A short test of idle nodes provides a plan with the right nodes and operations.
    (project / "cluster.toml").write_text(designs.cluster_file(None))
    flags = f"--clock virtual --nemesis none --time-limit 1 --recovery 0 --concurrency {CLIENTS}"
    run(project, squall, "test", "--cluster", "cluster.toml", "--seed", "1", *flags.split())
    plan = json.loads((project / "store/latest/plan.json").read_text())

    totals: dict[str, Counter[str]] = {runtime: Counter() for runtime in runtimes}
    for runtime in runtimes:
        for number in range(options.first, options.first + options.applications):
            design = designs.draw_application(options.seed, runtime, number)
            draw = random.Random(f"{options.seed} {runtime} {number} bursts")
            (project / "design.json").write_text(json.dumps(design))
            (project / "cluster.toml").write_text(designs.cluster_file(design))
            (project / "plan.json").write_text(json.dumps(add_bursts(plan, draw, options.bursts)))

            # Only the second replay, which is one of a saved run, observes the calls.
            run(project, squall, "replay", "plan.json")
            if "identical run" not in run(project, squall, "replay", "latest"):
                sys.exit(f"observing has changed the run of {design}")

            counts = score(project / "store/latest", str(options.reader.resolve()))
            counts["bursts"] = options.bursts
            totals[runtime].update(counts)
            servers = ", ".join(service["server"] for service in design.values())
            print(describe(f"{runtime} {number}: {servers}", counts), flush=True)
    return totals


def main() -> int:
    options = parse_options()
    print(f"{'':46} bursts  calls background attributed wrong wrong by timing")
    with tempfile.TemporaryDirectory(prefix="attribution-") as parent:
        project = shutil.copytree(HERE / "apps", options.keep or Path(parent, "project"))
        totals = measure(options, project.resolve())

    total = sum(totals.values(), Counter[str]())
    for name, counts in [*totals.items(), ("all", total)]:
        print(describe(name, counts))
    print(json.dumps({name: total[name] for name in ["bursts", "calls", "attributed", "wrong"]}))
    return int(total["wrong"] > 0 or total["attributed"] < ATTRIBUTED_MIN * total["calls"])


if __name__ == "__main__":
    sys.exit(main())
