#!/usr/bin/env python3
"""Hunts the flaky tests of tests.toml, and their fixed versions, for BUDGET seconds each.

Usage: hunt.py SQUALL [BUDGET]. The last line is a summary in JSON. The exit code is 1 if a fixed
test is reported, or if a finding does not replay. A missed failure only lowers the score.
"""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import tomllib

HERE = Path(__file__).parent


def hunt(test: dict[str, str], is_fixed: bool) -> str:
    """Returns the verdict, or `unrepeatable`."""
    budget = sys.argv[2] if len(sys.argv) > 2 else "60"
    with tempfile.TemporaryDirectory(prefix="flaky-") as parent:
        directory = shutil.copytree(HERE / test["directory"], Path(parent, "project"))

        def squall(*arguments: str) -> dict[str, Any]:
            command = [os.path.abspath(sys.argv[1]), *arguments, "--json"]
            env = {**os.environ, "FIXED": "1" if is_fixed else ""}
            done = subprocess.run(
                command, cwd=directory, env=env, stdout=subprocess.PIPE, check=False
            )
            return json.loads(done.stdout.splitlines()[-1])

        start = time.monotonic()
        flags = ["--clock", "virtual", "--seed", "1", "--jobs", "1", "--budget", budget]
        result = squall("hunt", "--command", test["command"], *flags)
        seconds = time.monotonic() - start
        verdict = str(result["verdict"])
        if verdict == "broken" and not squall("replay")["same"]:
            verdict = "unrepeatable"
    name = test["name"] + (" (fixed)" if is_fixed else "")
    print(f"{verdict:12} {name:32} {seconds:5.1f} s  {result.get('schedules')}", flush=True)
    return verdict


def main() -> int:
    tests = tomllib.loads((HERE / "tests.toml").read_text())["test"]
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        flaky = list(pool.map(lambda test: hunt(test, False), tests))
        fixed = list(pool.map(lambda test: hunt(test, True), tests))
    errors = 2 * len(tests) - flaky.count("broken") - (flaky + fixed).count("held")
    print(json.dumps({"tests": len(tests), "found": flaky.count("broken"), "errors": errors}))
    return int(errors > 0)


if __name__ == "__main__":
    sys.exit(main() if len(sys.argv) > 1 else __doc__)
