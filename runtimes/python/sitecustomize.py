"""Loads the parts that `loader.rs` asks for. Every version of Python must be able to parse this."""

import os
import sys

TYPE_CHECKING = False  # importing `typing` would slow down every start
if TYPE_CHECKING:
    from types import ModuleType  # noqa: F401

FOLDER = os.path.dirname(os.path.abspath(__file__))
PARTS = os.environ.get("SQUALL_PARTS", "").split()
OLDEST_VERSION = (3, 9)
EXIT_UNAVAILABLE = 69
# The feature in `versions.txt` to which each part belongs.
FEATURES = {
    "shim": "shim",
    "service": "server-shim",
    "file-hooks": "hooks",
    "course-hooks": "hooks",
    "recorder": "recorder",
}


def load(name, caches_bytecode=False):
    # type: (str, bool) -> ModuleType
    """Imports a module from this directory, which the program does not see in its path."""
    # The setting is meant for the program's own directories, and compiling the shim takes 20 ms.
    is_read_only = sys.dont_write_bytecode
    sys.dont_write_bytecode = is_read_only and not caches_bytecode
    sys.path.insert(0, FOLDER)
    try:
        __import__(name)
    finally:
        sys.path.remove(FOLDER)
        sys.dont_write_bytecode = is_read_only
    return sys.modules[name]


def run_hidden_module():
    # type: () -> None
    """Runs the file of the same name that this one hides, if there is one."""
    this = sys.modules["squall_loader"] = sys.modules.pop("sitecustomize")
    try:
        __import__("sitecustomize")
    except ImportError:
        sys.modules["sitecustomize"] = this


def install_course_hooks():
    # type: () -> None
    if os.environ.get("SQUALL_PREEMPTION"):
        load("squall_hooks.preemption").install()
    if os.environ.get("SQUALL_SYNC_LOG"):
        load("squall_hooks.syncs").install(os.environ["SQUALL_SYNC_LOG"])


def install():
    # type: () -> None
    sys.path[:] = [entry for entry in sys.path if os.path.abspath(entry) != FOLDER]

    # The shim saves the real functions on import, before other code can replace them.
    shim = load("squall_shim", caches_bytecode=True) if "shim" in PARTS else None
    if "service" in PARTS:
        shim = load("squall_service", caches_bytecode=True)
    if "service" in PARTS and "recorder" in PARTS:
        # Its objects would otherwise use up the numbers that replace the program's hashes.
        load("squall_recorder", caches_bytecode=True)
    if shim and "debugger" in PARTS:
        load("squall_shim.debugger").isolate()
    run_hidden_module()

    # Each part wraps the functions of the earlier ones, so the order matters.
    if shim:
        shim.install()
    if "shim" in PARTS:
        load("squall_shim.virtual_syncs", caches_bytecode=True).install()
    elif os.environ.get("SQUALL_TURNS") == "1":
        load("squall_hooks.virtual_syncs", caches_bytecode=True).install()
    if "file-hooks" in PARTS:
        load("squall_hooks.checkpoints").install()
    if "file-hooks" in PARTS and os.environ.get("SQUALL_NATIVE_WRITES"):
        load("squall_hooks.native_writes").install()
    if "course-hooks" in PARTS:
        install_course_hooks()
    if "debugger" in PARTS and os.environ.get("SQUALL_DEBUGGER"):
        # debugpy starts another Python, which must not listen too.
        load("squall_hooks.debugger").listen(os.environ.pop("SQUALL_DEBUGGER"))
    if "recorder" in PARTS:
        load("squall_recorder", caches_bytecode=True).install()


def to_json(text):
    # type: (str) -> str
    return str(__import__("json").dumps(text))


def refuse(reason):
    # type: (str) -> None
    """Stops the program. For a shim that is an escape, so squall can use another clock."""
    if "shim" in PARTS:
        body = '{"type":"turn","read":0,"wake":-1,"own":' + to_json("it " + reason) + "}"
        os.write(1, ('{"src":"","dest":"timer","body":' + body + "}\n").encode())
        while os.read(0, 1):
            pass
    elif "service" in PARTS:
        os.write(0, (str(len(reason.encode())) + " escape\n" + reason).encode())
        os.read(0, 1)
    os.write(2, ("squall: this program " + reason + "\n").encode())
    os._exit(EXIT_UNAVAILABLE)


def leave_out(part, reason):
    # type: (str, str) -> None
    """Runs the program without a part that only observes it."""
    PARTS.remove(part)
    if part == "recorder" and "service" not in PARTS:
        body = '{"type":"recording","events":[["stop",' + to_json("it " + reason) + "]]}"
        os.write(1, ('{"src":"","dest":"timer","body":' + body + "}\n").encode())
    else:
        os.write(2, ("squall: this program " + reason + "\n").encode())


def check_version():
    # type: () -> None
    """Refuses an old Python, and tests one that is newer than those that squall knows."""
    runs = "runs on Python " + sys.version.split()[0]
    if sys.version_info < OLDEST_VERSION:
        needed = ", but squall needs Python " + ".".join(map(str, OLDEST_VERSION)) + " or later"
        refuse(runs + needed + " (install it from https://www.python.org)")
    if "SQUALL_SELF_TEST" not in os.environ:
        return

    newest, _, squall = os.environ["SQUALL_SELF_TEST"].split(" ", 2)
    if divmod(sys.hexversion >> 16, 256) <= tuple(map(int, newest.split("."))):
        return
    for part in [part for part in PARTS if part in FEATURES]:
        failure = load("squall_self_test").find_failure(FEATURES[part], squall)
        reason = (
            runs + ", on which squall's " + FEATURES[part] + " failed its self-test: " + failure
        )
        if failure and part in ("shim", "service"):
            refuse(reason)
        elif failure:
            leave_out(part, reason)


check_version()
install()
