"""Tests that the loader refuses an old Python, and names its version."""

import json
import socket
import subprocess
import sys
import unittest
from pathlib import Path

LOADER = Path(__file__).resolve().parents[3] / "runtimes/python/sitecustomize.py"
REASON = "runs on Python 3.8.10, but squall needs Python 3.9 or later (install it from"
PROGRAM = f"""
import runpy, sys
sys.version_info, sys.version = (3, 8, 10), "3.8.10 (default)"
runpy.run_path({str(LOADER)!r})
"""


def load(parts: str, stdin: int = subprocess.DEVNULL) -> "subprocess.CompletedProcess[str]":
    command = [sys.executable, "-c", PROGRAM]
    environment = {"SQUALL_PARTS": parts}
    return subprocess.run(
        command, env=environment, stdin=stdin, capture_output=True, text=True, check=False
    )


class OldPython(unittest.TestCase):
    def test_the_hooks_and_the_recorder_stop_the_program(self) -> None:
        for parts in ["file-hooks", "course-hooks", "recorder"]:
            ended = load(parts)
            self.assertEqual(ended.returncode, 69)
            self.assertIn(REASON, ended.stderr)

    def test_the_shim_of_a_node_reports_an_escape(self) -> None:
        self.assertIn(REASON, json.loads(load("shim").stdout)["body"]["own"])

    def test_the_shim_of_a_server_reports_an_escape(self) -> None:
        ours, theirs = socket.socketpair()
        with ours, theirs:
            ours.shutdown(socket.SHUT_WR)
            load("service", theirs.fileno())
            head, reason = ours.recv(1024).decode().split("\n")

        self.assertEqual(head, f"{len(reason)} escape")
        self.assertIn(REASON, reason)


if __name__ == "__main__":
    unittest.main()
