#!/usr/bin/env python3
"""Checks that lessons 22 to 25 judge a program the same with other messages.

Rewrites each Python solution and listed mistake with other spellings, and separately with pre-vote.
The solutions must earn full stars, and the mistakes must be refused.
"""

from __future__ import annotations

import argparse
import json
import re
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from enum import Enum
from functools import partial
from pathlib import Path
from typing import Any

import tomllib
from mutants import LESSONS, Course

SPELLINGS = {
    "request_vote": "RequestVote",
    "vote": "RequestVoteReply",
    "heartbeat": "HeartBeat",
    "append_entries": "AppendEntries",
    "appended": "append_entries_ok",
    "install_snapshot": "InstallSnapshot",
    "granted": "voteGranted",
    "last_log_index": "lastLogIndex",
    "last_log_term": "last-log-term",
    "prev_log_index": "prevLogIndex",
    "prev_log_term": "PrevLogTerm",
    "entries": "Entries",
    "leader_commit": "leaderCommit",
    "success": "ok",
    "index": "matchIndex",
    "last_index": "lastIncludedIndex",
    "last_term": "lastIncludedTerm",
    "total": "data",
}
# By lesson, a pattern for the name of an entry's command, and its replacement.
ENTRY_FIELDS = {
    23: (r"\bsaid\b", "command"),
    24: (r'\bdelta(?=[=:])|(?<=entry\[")delta', "by"),
    25: (r"\bcommand\b", "op"),
}

# PRE_VOTE splits `start_election` before this line, so a mistake in either half remains.
CANDIDACY = '    me.role, me.leader = "candidate", None\n'
PRE_VOTE = """\
    me.leader = None
    supporters.clear()
    for peer in node.peers:
        node.send(peer, dict({request}, term={term} + 1, last={last}))


supporters = set()


def pre_vote(msg):
    granted = msg["term"] > {term} and msg["last"] >= {last}
    node.send(msg.src, dict({response}, term={term}, next_term=msg["term"], granted=granted))


def count_pre_vote(msg):
    see_term(msg["term"])
    if msg["granted"] and msg["next_term"] == {term} + 1 and me.leader is None:
        supporters.add(msg.src)
        if len(supporters) + 1 > len(node.ids) / 2:
            become_candidate()


def become_candidate():
"""
PRE_VOTE_HANDLERS = 'node.on("pre_vote")(pre_vote)\nnode.on("pre_vote_ok")(count_pre_vote)\n'

# No listed mistake causes these errors, but an incomplete rewrite would.
REWRITE_ERRORS = re.compile("SyntaxError|NameError|KeyError|TypeError|missing field|unknown type")


class Outcome(Enum):
    FULL_STARS = "full stars"
    REFUSED = "refused"
    NOT_RAFT = "not Raft"
    NO_FULL_STARS = "NO FULL STARS"
    ACCEPTED = "ACCEPTED"
    INVALID = "INVALID"


@dataclass
class Program:
    lesson: int
    name: str
    source: str
    star: int | None = None  # that refuses it, if it is a mistake


def replace(source: str, old: str, new: str) -> str:
    if old not in source:
        raise ValueError(f"the program does not contain {old!r}")
    return source.replace(old, new)


def respell(program: Program) -> str:
    """Renames types and fields, and makes the node depend on fields that name the sender."""
    source = program.source
    from_leader = "heartbeat" if program.lesson == 22 else "append_entries|install_snapshot"
    source = re.sub(f'"type": "({from_leader})",', r'\g<0> "leaderId": node.id,', source)
    source = replace(source, '"follower", msg.src', '"follower", msg["leaderId"]')
    source = replace(source, '"request_vote",', '"request_vote", "candidateId": node.id,')
    source = replace(source, 'msg.src, {"type": "vote"', 'msg["candidateId"], {"type": "vote"')

    if program.lesson in ENTRY_FIELDS:
        pattern, name = ENTRY_FIELDS[program.lesson]
        source = re.sub(pattern, name, source)
    for old, new in SPELLINGS.items():
        source = source.replace(f'"{old}"', f'"{new}"')
    return source


def insert_pre_vote(program: Program, request: str, response: str) -> str:
    state = "disk" if program.lesson == 24 else "me"
    last = "0" if program.lesson == 22 else f'[{state}.log[-1]["term"], last_index()]'
    term = f"{state}.current_term"
    code = PRE_VOTE.format(request=request, response=response, term=term, last=last)
    return replace(program.source, CANDIDACY, code + CANDIDACY)


def add_pre_vote(program: Program) -> str:
    source = insert_pre_vote(program, 'type="pre_vote"', 'type="pre_vote_ok"')
    return replace(source, "node.run()", PRE_VOTE_HANDLERS + "node.run()")


def add_pre_vote_flag(program: Program) -> str:
    source = insert_pre_vote(program, 'type="request_vote", pre=True', 'type="vote", pre=True')
    for kind, handler in [("request_vote", "pre_vote"), ("vote", "count_pre_vote")]:
        header = f"def {kind}(msg: Message) -> None:\n"
        dispatch = f'    if msg["pre"]:\n        return {handler}(msg)\n'
        source = replace(source, header, header + dispatch)
        source = replace(source, f'"type": "{kind}",', f'"type": "{kind}", "pre": False,')
    return source


VARIANTS: dict[str, Callable[[Program], str]] = {
    "respelled": respell,
    "pre-vote": add_pre_vote,
    "pre-vote-flag": add_pre_vote_flag,
}


def programs(lesson: int) -> Iterator[Program]:
    directory = next(LESSONS.glob(f"{lesson}-*"))
    solution = "solution/python/node.py"
    yield Program(lesson, "solution", (directory / solution).read_text())

    for mistake in tomllib.loads((directory / "mistakes.toml").read_text())["mistake"]:
        if mistake.get("language", "python") == "python":
            source = (directory / mistake.get("program", solution)).read_text()
            for old, new in mistake.get("changes", []):
                source = replace(source, old, new)
            yield Program(lesson, mistake["name"], source, mistake.get("star", 1))


def check(course: Course, lesson: int, source: str, *flags: str) -> list[dict[str, Any]]:
    """Returns the lines of `squall learn check --json` that have a verdict."""
    folder = course.start(str(lesson))
    (folder / "node.py").write_text(source)
    ran = course.run(folder, "check", str(lesson), "--json", *flags)

    results = [it for it in map(json.loads, ran.stdout.splitlines()) if "verdict" in it]
    if not results:
        raise ValueError(f"no verdict: {ran.stdout}{ran.stderr}")
    return results


def judge_solution(course: Course, program: Program, source: str) -> tuple[Outcome, str]:
    for star in ["1", "2", "3"]:
        for result in check(course, program.lesson, source, "--star", star):
            if result["verdict"] != "held" or result["skipped"]:
                return Outcome.NO_FULL_STARS, json.dumps(result)
    return Outcome.FULL_STARS, ""


def judge_mistake(course: Course, program: Program, source: str) -> tuple[Outcome, str]:
    def earns_first_star(text: str) -> bool:
        return check(course, program.lesson, text, "--star", "1")[0]["verdict"] == "held"

    # A refusal proves nothing if the rewrite has broken the program.
    if program.star != 1 and not earns_first_star(source) and earns_first_star(program.source):
        return Outcome.INVALID, "only the original earns the first star"

    # The rules are the quickest test, but the first star has none.
    for flags in [[]] if program.star == 1 else [["--rules"], []]:
        result = check(course, program.lesson, source, "--star", str(program.star), *flags)[0]
        signs = result.get("signs", [])
        if "busy machine" in signs or REWRITE_ERRORS.search(json.dumps(result)):
            return Outcome.INVALID, json.dumps(result)
        # A line of type "rules" means that no rule failed, although some may have been skipped.
        if result["verdict"] != "held" and result["type"] != "rules":
            reason = result.get("rule") or ", ".join(signs)
            return Outcome.REFUSED, f"{'rules' if flags else 'star'}: {reason}"
    return Outcome.ACCEPTED, json.dumps(result)


def judge(course: Course, case: tuple[str, Program]) -> tuple[Outcome, str]:
    variant, program = case
    if '"request_vote"' not in program.source:
        return Outcome.NOT_RAFT, "it has no election to rewrite"

    try:
        source = VARIANTS[variant](program)
        return (judge_mistake if program.star else judge_solution)(course, program, source)
    except (ValueError, subprocess.TimeoutExpired) as error:
        return Outcome.INVALID, str(error)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("squall", type=Path)
    parser.add_argument("lessons", nargs="*", type=int, help="default: 22 to 25")
    parser.add_argument("--variant", action="append", choices=VARIANTS)
    parser.add_argument("--only", action="append", help="a mistake's name, or 'solution'")
    parser.add_argument("--jobs", type=int, default=1)
    args = parser.parse_intermixed_args()

    cases = [
        (variant, program)
        for lesson in args.lessons or range(22, 26)
        for program in programs(lesson)
        for variant in args.variant or ["respelled", "pre-vote"]
        if not args.only or program.name in args.only
    ]
    if not cases:
        parser.error("--only matches no program")

    counts: Counter[Outcome] = Counter()
    with tempfile.TemporaryDirectory() as scratch, ThreadPoolExecutor(args.jobs) as pool:
        course = Course(args.squall.resolve(), Path(scratch))
        results = pool.map(partial(judge, course), cases)
        for (variant, program), (outcome, reason) in zip(cases, results):
            counts[outcome] += 1
            name = f"{program.lesson} {variant} {program.name}"
            print(outcome.value, name, reason, sep="\t", flush=True)

    print(", ".join(f"{outcome.value}: {count}" for outcome, count in counts.items()))
    return 0 if set(counts) <= {Outcome.FULL_STARS, Outcome.REFUSED, Outcome.NOT_RAFT} else 1


if __name__ == "__main__":
    sys.exit(main())
