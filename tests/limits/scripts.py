"""Runs generated Lua scripts on squall and on Redis, and compares their replies and final states.

The data has 1 kB to 1 MB, mostly near the limits of an inline attempt. Whether an attempt reaches
its memory limit also depends on the garbage of earlier scripts, so a difference may need the seeds
before it. Needs redis-server.
"""

from __future__ import annotations

import argparse
import os
import re
import sys
from dataclasses import replace
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.checks import require
from harness.processes import init_script, program
from harness.resp import Connection, ErrorReply
from harness.stores import read_keys, redis_server, single_member
from script_cases import ERRORS, KEYS, Case, generate

# A new member has an interpreter without garbage and with a small stack.
SCRIPTS_PER_MEMBER = 25
# Further scripts that differ are listed only by their seeds.
REPORTS_MAX = 5
EXCERPT_CHARS = 100


def observe(connection: Connection, case: Case) -> dict[str, Any]:
    """Runs a script on its input. Returns the reply and the final state."""
    connection.pipeline([["DEL", *KEYS], *case.writes()])
    request = ["EVAL", case.source, *case.arguments()]
    if case.is_by_hash:
        request[:2] = ["EVALSHA", connection.call("SCRIPT", "LOAD", case.source)]

    # The writes on both sides may share a log entry, and a copy of the store, with the script.
    commands: list[Any] = [["RPUSH", KEYS[2], "before"], request, ["RPUSH", KEYS[2], "after"]]
    if case.is_in_transaction:
        commands = [["MULTI"], *commands, ["EXEC"]]
    replies = connection.exchange(commands)

    count, *expiries = connection.pipeline([["DBSIZE"], *(["EXPIRETIME", key] for key in KEYS)])
    return {
        "replies": replies[-1] if case.is_in_transaction else replies,
        "number of keys": count,
        "expiring keys": [key for key, expiry in zip(KEYS, expiries) if expiry > 0],
        **read_keys(connection, KEYS),
    }


def differences(squall: Connection, redis: Connection, case: Case) -> list[str]:
    # A member tries a script inline only from its second run on.
    first = replace(case, items=["0000:first use"])

    lines = []
    for run in (first, case):
        ours = observe(squall, run)
        theirs = observe(redis, run)

        # A mistake in the generator would fail alike on both servers, and test nothing.
        reply = theirs["replies"][1]
        is_planned = isinstance(reply, ErrorReply) == case.source.endswith(tuple(ERRORS))
        require(is_planned, f"Redis replied {reply!r:.200} to this script:\n{case.source}")

        label = f"{run.kind} of {len(run.items)} x {len(run.items[0])} bytes"
        for name in ours:
            texts = [repr(ours[name]), repr(theirs[name])]
            if texts[0] != texts[1]:
                start = max(0, len(os.path.commonprefix(texts)) - EXCERPT_CHARS // 4)
                actual, expected = (text[start : start + EXCERPT_CHARS] for text in texts)
                lines += [f"{label}, {name}:", f"  squall {actual}", f"  Redis  {expected}"]
    return lines


def seed_range(text: str) -> range:
    bounds = re.fullmatch(r"(\d+)\.\.(\d+)", text)
    if not bounds or int(bounds[1]) >= int(bounds[2]):
        raise argparse.ArgumentTypeError("expected a non-empty range, such as 0..100")
    return range(int(bounds[1]), int(bounds[2]))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("squall", type=program, metavar="SQUALL", help="the binary to test")
    parser.add_argument("--seeds", type=seed_range, default="0..2000", help="default: %(default)s")
    parser.add_argument("--system", choices=["raft-kv", "store"], default="raft-kv")
    options = parser.parse_args()
    init_script()

    failed = []
    for start in range(0, len(options.seeds), SCRIPTS_PER_MEMBER):
        with single_member(options.squall, options.system) as squall, redis_server() as redis:
            for seed in options.seeds[start : start + SCRIPTS_PER_MEMBER]:
                case = generate(seed)
                if lines := differences(squall.connection, redis.connection, case):
                    failed.append(seed)
                    if len(failed) <= REPORTS_MAX:
                        print(case.source, *lines, sep="\n")
                        print(f"repeat it with --seeds {options.seeds[start]}..{seed + 1}\n")

    print(f"{options.system}: {len(failed)} of {len(options.seeds)} scripts differ from Redis")
    sys.exit(f"failed seeds: {failed}" if failed else 0)


if __name__ == "__main__":
    main()
