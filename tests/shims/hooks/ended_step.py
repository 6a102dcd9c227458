"""A shim may suspend a thread inside a hook until a later step. The hook must then do nothing."""

import os
import sys
import tempfile
import types
from pathlib import Path

RUNTIME = Path(__file__).resolve().parents[3] / "runtimes/python"
sys.path.insert(0, str(RUNTIME))

# squall copies this module into the hooks' package.
builtin = sys.modules["squall_hooks.builtin"] = types.ModuleType("builtin")
exec((RUNTIME / "squall_shim/builtin.py").read_text(), vars(builtin))  # noqa: S102

from squall_hooks.checkpoints import checkpoint


def end_step(_frame, event, function):
    if event == "c_return" and function is os.access:
        os.rmdir(f"{data}.checkpoints")


with tempfile.TemporaryDirectory() as directory:
    data = os.environ["SQUALL_DATA"] = f"{directory}/data"
    os.mkdir(data)
    os.mkdir(f"{data}.checkpoints")
    sys.setprofile(end_step)
    checkpoint()
    sys.setprofile(None)
    assert os.listdir(directory) == ["data"]
