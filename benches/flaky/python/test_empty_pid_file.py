"""The test can read a PID file after the child creates it but before it is written.

With FIXED=1, the child writes a temporary file and renames it.

Modeled on https://github.com/Human-Agent-Society/reef/pull/334
"""

import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

TIMEOUT_SECONDS = 60

# The worker runs until its standard input is closed.
WORKER = """
import os
import sys

fixed = os.environ.get("FIXED") == "1"
path = sys.argv[1]
with open(path + ".tmp" if fixed else path, "w") as file:
    file.write(str(os.getpid()))
if fixed:
    os.replace(path + ".tmp", path)
sys.stdin.read()
"""


class WorkerTest(unittest.TestCase):
    def test_worker_records_its_pid(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        pid_file = Path(directory.name) / "worker.pid"
        command = [sys.executable, "-S", "-c", WORKER, str(pid_file)]

        with subprocess.Popen(command, stdin=subprocess.PIPE) as worker:
            deadline = time.monotonic() + TIMEOUT_SECONDS
            while not pid_file.exists():
                self.assertLess(time.monotonic(), deadline, "no PID file was created")
                time.sleep(0.02)
            self.assertEqual(int(pid_file.read_text()), worker.pid)
