"""Measures the speed of `learn check` and of hunts on nodes.

Usage: checks.py SQUALL RUNS. Each hunt makes that many runs. Prints the figures in JSON.

Needs Linux, perf, Go, and Node.js 26 or newer.
"""

import json
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests"))
from harness.lessons import SOURCES, mistakes, node_lessons, started

CHECKED_LESSONS = (7, 14, 22)
MISTAKE_LESSONS = (2, 5, 7, 10, 13, 14, 15, 19, 22, 23)
HUNTED_PROGRAMS = {
    "python": ("raft", "node.py", "lin-kv"),
    "javascript": ("paxos", "node.js", "lin-kv"),
    "go": ("replicated-log", "main.go", "kafka"),
}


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


def hunt_runs_per_cpu_second(language: str, runs: int, squall: str) -> float:
    name, source, workload = HUNTED_PROGRAMS[language]
    with tempfile.TemporaryDirectory() as parent:
        directory = Path(parent, "node")
        subprocess.check_output([squall, "new", language, "echo", "--dir", str(directory)])
        shutil.copyfile(ROOT / "benches" / "bugs" / name / source, directory / source)
        if language == "go":
            subprocess.run(["go", "build", "-o", "node"], cwd=directory, check=True)
            source = "node"
        flags = ["--bin", f"./{source}", "--jobs", "1", "--runs", str(runs)]
        return runs / run_timed(directory, squall, "hunt", workload, *flags)[1]


def main() -> None:
    squall = str(Path(sys.argv[1]).resolve())
    runs = int(sys.argv[2])
    lessons = node_lessons()

    retries = [seconds_until_failure(lessons[number], squall) for number in MISTAKE_LESSONS]
    results = {"retry": statistics.median_high(retries)}
    for language in SOURCES:
        for number in CHECKED_LESSONS:
            results[f"{language}-{number}"] = check_cpu_seconds(lessons[number], language, squall)
    for language in HUNTED_PROGRAMS:
        results[f"{language}-hunt"] = hunt_runs_per_cpu_second(language, runs, squall)
    print(json.dumps(results))


if __name__ == "__main__":
    main()
