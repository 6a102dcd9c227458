"""Measures hunts on simulated servers. Usage: servers.py SQUALL SECONDS. Prints JSON."""

import json
import os
import resource
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

SHOP_BUGS = ["fresh-key", "late-outbox", "stock-race", "ignore-request-id"]
SEEDS = [1, 2, 3]


def cpu_seconds() -> float:
    """Includes the servers, because squall and its machines wait for all their children."""
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def hunt(file: Path, seed: int, bug: str = "") -> tuple[dict[str, Any], float]:
    """Returns the last line of a hunt's report, and its CPU time."""
    squall, budget = sys.argv[1:]
    flags = f"--clock virtual --json --jobs 1 --seed {seed} --budget {budget}".split()
    before = cpu_seconds()
    with tempfile.TemporaryDirectory() as store:
        command = [squall, "hunt", "--cluster", str(file), "--store", store, *flags]
        environment = {**os.environ, "BUG": bug}
        output = subprocess.run(command, env=environment, stdout=subprocess.PIPE, check=False)
    return json.loads(output.stdout.splitlines()[-1]), cpu_seconds() - before


def main(root: Path) -> None:
    results: dict[str, float] = {}
    for name, file in [("shop", "cluster.toml"), ("etcd", "strong.toml")]:
        command = [sys.argv[1], "new", "cluster", name, "--dir", str(root / name)]
        subprocess.run(command, stdout=subprocess.DEVNULL, check=True)
        report, seconds = hunt(root / name / file, SEEDS[0])
        if report["verdict"] != "held":
            sys.exit(f"the hunt on {name} ended with the verdict {report['verdict']}")
        results[name] = report["schedules"]["held"] / seconds
    hunts = [hunt(root / "shop/cluster.toml", seed, bug) for bug in SHOP_BUGS for seed in SEEDS]
    times = [seconds for report, seconds in hunts if report["verdict"] == "broken"]
    results.update(hunts=len(hunts), found=len(times), median_seconds=statistics.median(times))
    print(json.dumps(results))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as directory:
        main(Path(directory))
