"""Compares the speed of `learn check` and of hunts on nodes with an earlier commit.

Usage: checks.py SQUALL COMMIT. Prints each figure for both binaries, in JSON.

Needs Linux, perf, Go, and Node.js 22.18 or newer.
"""

import json
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests"))
from harness.lessons import SOURCES, mistakes, node_lessons, started

CHECKED_LESSONS = (7, 14, 22)
MISTAKE_LESSONS = (2, 5, 7, 10, 13, 14, 15, 19, 22, 23)
HUNT_RUNS = 100
HUNTED_PROGRAMS = {
    "python": ("raft", "node.py", "lin-kv"),
    "javascript": ("paxos", "node.js", "lin-kv"),
    "go": ("replicated-log", "main.go", "kafka"),
}


def build_commit(commit: str) -> str:
    binary = ROOT / "target" / "baselines" / commit / "bin" / "squall"
    if not binary.exists():
        source = ["--git", ROOT.as_uri(), "--rev", commit, "squall"]
        install = ["cargo", "install", "--quiet", "--locked", "--root", str(binary.parents[1])]
        subprocess.run([*install, *source], check=True)
    return str(binary)


def run_timed(directory: Path, *command: str) -> tuple[str, float]:
    """Returns the output and the CPU seconds. `getrusage` would miss orphaned descendants."""
    with tempfile.NamedTemporaryFile("r") as counters:
        perf = ["perf", "stat", "--event=task-clock", "-x,", "--output", counters.name]
        output = subprocess.check_output([*perf, *command], cwd=directory, text=True)
        count, unit = next(line for line in counters if "task-clock" in line).split(",")[:2]
    return output, float(count) / (1e3 if unit == "msec" else 1e9)


def check_cpu_seconds(lesson: Path, language: str, squall: str) -> float:
    with started(squall, lesson, language) as source:
        if language == "go":  # fills Go's build cache
            run_timed(source.parent, squall, "learn", "check")
        output, seconds = run_timed(source.parent, squall, "learn", "check", "--json")
    assert json.loads(output.splitlines()[-1])["stars"] == 3, output
    return seconds


def seconds_until_failure(lesson: Path, squall: str) -> float:
    """Checks a mistake, edits a comment, and times the next check until it prints a failure."""
    mistake = next(it for it in mistakes(lesson, "python") if it["star"] == 2)
    command = [squall, "learn", "check"]
    with started(squall, lesson, "python", mistake) as source:
        subprocess.run(command, cwd=source.parent, stdout=subprocess.DEVNULL, check=False)
        source.write_text(source.read_text() + "# edited\n")
        start = time.monotonic()
        with subprocess.Popen(command, cwd=source.parent, stdout=subprocess.PIPE) as check:
            assert check.stdout
            times = [time.monotonic() - start for line in check.stdout if "✗" in line.decode()]
    return times[0]


def hunt_runs_per_cpu_second(language: str, squall: str) -> float:
    name, source, workload = HUNTED_PROGRAMS[language]
    with tempfile.TemporaryDirectory() as parent:
        directory = Path(parent, "node")
        subprocess.check_output([squall, "new", language, "echo", "--dir", str(directory)])
        shutil.copyfile(ROOT / "benches" / "bugs" / name / source, directory / source)
        if language == "go":
            subprocess.run(["go", "build", "-o", "node"], cwd=directory, check=True)
            source = "node"
        flags = ["--bin", f"./{source}", "--jobs", "1", "--runs", str(HUNT_RUNS)]
        return HUNT_RUNS / run_timed(directory, squall, "hunt", workload, *flags)[1]


def main() -> None:
    binaries = {"squall": str(Path(sys.argv[1]).resolve()), "peer": build_commit(sys.argv[2])}
    lessons = node_lessons()

    def compare(measure: Callable[[str], float]) -> dict[str, float]:
        return {name: measure(binary) for name, binary in binaries.items()}

    retries = [compare(partial(seconds_until_failure, lessons[it])) for it in MISTAKE_LESSONS]
    retries.sort(key=lambda it: it["squall"] / it["peer"])
    results = {"retry": retries[len(retries) // 2]}
    for language in SOURCES:
        for number in CHECKED_LESSONS:
            measure = partial(check_cpu_seconds, lessons[number], language)
            results[f"{language}-{number}"] = compare(measure)
    for language in HUNTED_PROGRAMS:
        results[f"{language}-hunt"] = compare(partial(hunt_runs_per_cpu_second, language))
    print(json.dumps(results))


if __name__ == "__main__":
    main()
