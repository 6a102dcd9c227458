"""Compares the functions that the shims replace with the real ones. See README.md."""

import argparse
import json
import os
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections import defaultdict
from pathlib import Path

HERE = Path(__file__).resolve().parent
RUNTIMES = HERE.parents[2] / "runtimes"
sys.path.append(str(HERE.parent / "servers"))

import surface
from check import run_on_shim

PROGRAMS = {
    "node": ["node", str(HERE / "node/main.cjs")],
    "python": ["python3", "-B", str(HERE / "python/main.py")],
}
# The clocks, the seed and the policy of a node's shim.
SHIM_SETTINGS = "0 1767225600000000 7 8 5 0"


def parse(log):
    """Returns the values of the lines `report [KEY, VALUE]`, by key."""
    report = defaultdict(list)
    for line in log.splitlines():
        if "report [" in line:
            key, value = json.loads(line.partition("report ")[2])
            report[key].append(value)
    assert report["end"], f"the program did not finish:\n{log[-3000:]}"
    return report


def unpack_loader(scratch):
    """Returns a directory in the layout of squall's cache."""
    loader = scratch / "loader"
    for language in ("node", "python"):
        shutil.copytree(RUNTIMES / language, loader / language, dirs_exist_ok=True)
    for name in ("builtin.py", "virtual_syncs.py"):
        shutil.copy(loader / "python/squall_shim" / name, loader / "python/squall_hooks")
    return loader


def run_as_node(_squall, command, scratch):
    """Runs a program with a node's shim and all hooks, and wakes it whenever it asks for that."""
    data = Path(tempfile.mkdtemp(dir=scratch))
    loader = unpack_loader(scratch)
    variables = {
        "NODE_OPTIONS": f"--require {loader}/node/preload.cjs",
        "PYTHONPATH": f"{loader}/python",
        "SQUALL_PARTS": "shim file-hooks course-hooks",
        "SQUALL_SHIM": SHIM_SETTINGS,
        "SQUALL_DATA": str(data),
        "SQUALL_SYNC_LOG": f"{data}.syncs",
        "SQUALL_CHECKPOINT_MARKS": "1",
        "SQUALL_NATIVE_WRITES": "1",
        "UV_THREADPOOL_SIZE": "1",
    }
    log = data.with_suffix(".log")
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True, "bufsize": 1}
    with (
        log.open("w") as errors,
        subprocess.Popen(
            [*command, data], env=os.environ | variables, stderr=errors, **pipes
        ) as node,
    ):
        for line in node.stdout:
            turn = json.loads(line)["body"] if '"turn"' in line else None
            if turn and ("own" in turn or turn["wake"] < 0):
                node.kill()
                raise AssertionError(f"the program is stuck: {turn}\n{log.read_text()[-2000:]}")
            if turn:
                clock = f"[{turn['wake']},{SHIM_SETTINGS.split()[1]},1]"
                node.stdin.write(f'{{"src":"timer","now":{turn["wake"]},"clock":{clock}}}\n')
    return parse(log.read_text())


def run_as_server(squall, command, scratch):
    directory = Path(tempfile.mkdtemp(dir=scratch))
    return parse(run_on_shim(squall, f"{shlex.join(command)} {{dir}}", directory))


def check_calls(squall, runtime, scratch):
    """Returns the failures, and the replaced functions for each kind of program."""
    recorded = str(scratch / f"{runtime}.json")
    record = [*PROGRAMS[runtime], "record", recorded, tempfile.mkdtemp(dir=scratch)]
    parse(subprocess.run(record, capture_output=True, text=True, check=False).stderr)

    failures = []
    replaced = {}
    for kind, run in (("nodes", run_as_node), ("servers", run_as_server)):
        report = run(squall, [*PROGRAMS[runtime], "compare", recorded], scratch)
        draws = [run(squall, [*PROGRAMS[runtime], "draw", recorded], scratch) for _ in range(2)]
        if draws[0] != draws[1]:
            report["failures"].append(f"two runs drew different values: {draws}")

        print(f"{runtime}, {kind}: {report['calls'][0]} calls, {len(report['failures'])} failures")
        failures += [f"{kind}: {failure}" for failure in report["failures"]]
        replaced[kind] = set(report["replaced"])
    return failures, replaced


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--squall", required=True, type=lambda path: Path(path).resolve())
    parser.add_argument("--shown", type=int, default=40, help="the number of failures to print")
    parser.add_argument("runtimes", nargs="+", choices=[*PROGRAMS, "go"])
    arguments = parser.parse_args()

    failures = []
    for runtime in arguments.runtimes:
        replaced = None
        if runtime in PROGRAMS:
            with tempfile.TemporaryDirectory() as scratch:
                found, replaced = check_calls(arguments.squall, runtime, Path(scratch).resolve())
            failures += found
        failures += surface.check(runtime, replaced)

    print(*failures[: arguments.shown], sep="\n")
    return bool(failures)


if __name__ == "__main__":
    sys.exit(main())
