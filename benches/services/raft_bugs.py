"""Hunts for each bug of a Raft node written in Python, from three seeds.

Usage: raft_bugs.py SQUALL DIR. `DIR/raft.py` is a correct `lin-kv` node, and each file in
`DIR/bugs/*/` defines `CHANGES`, the pairs of old and new text that plant one bug. Prints one JSON
line.
"""

from __future__ import annotations

import json
import os
import runpy
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

SQUALL, SOURCES = sys.argv[1], Path(sys.argv[2])
SEEDS = ["1", "2", "3"]
BROKEN = 1


def hunt(bug: Path, seed: str) -> float | None:
    """Returns the seconds until the hunt reported a violation, if it did."""
    source = (SOURCES / "raft.py").read_text()
    for old, new in runpy.run_path(str(bug))["CHANGES"]:
        assert source.count(old) == 1, (bug, old)
        source = source.replace(old, new)
    with tempfile.TemporaryDirectory() as parent:
        directory = Path(parent, "node")
        new_node = [SQUALL, "new", "python", "lin-kv", f"--dir={directory}"]
        subprocess.run(new_node, check=True, capture_output=True)
        (directory / "node.py").write_text(source)
        flags = ["--bin=./node.py", "--jobs=1", "--budget=60", f"--seed={seed}"]
        start = time.monotonic()
        command = [SQUALL, "hunt", "lin-kv", *flags]
        result = subprocess.run(command, cwd=directory, capture_output=True, check=False)
        assert result.returncode in (0, BROKEN), result
        return time.monotonic() - start if result.returncode == BROKEN else None


def main() -> None:
    bugs = sorted(SOURCES.glob("bugs/*/*.py"))
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        hunts = [pool.submit(hunt, bug, seed) for bug in bugs for seed in SEEDS]
    times = [seconds for future in hunts if (seconds := future.result()) is not None]
    median = statistics.median(times) if times else None
    print(json.dumps({"hunts": len(hunts), "found": len(times), "median_seconds": median}))


main()
