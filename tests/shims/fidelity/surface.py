"""Checks that `surface/` classifies every native function of a runtime. See README.md."""

import json
import os
import re
import subprocess
from pathlib import Path

import tomllib

HERE = Path(__file__).resolve().parent
KINDS = ("nodes", "servers")
STATUSES = ("simulated", "refused", "harmless", "real")
LISTERS = {
    "node": ["node", "--expose-internals", "--no-warnings", str(HERE / "node/natives.cjs")],
    "python": ["python3", "-B", str(HERE / "python/natives.py")],
}
# The path under which `main.cjs` and `main.py` report a replaced member of an owner.
REPORTED_OWNERS = {"node": "binding:{}", "python": "{}"}
# The packages outside the runtime that the overlays edit, or that those are built on.
GO_PACKAGES = (
    *("crypto/internal/sysrand", "crypto/rand", "internal/poll", "internal/syscall/unix"),
    *("math/rand", "math/rand/v2", "net", "os", "os/signal", "sync", "syscall", "time"),
)
# A function without a body is implemented in assembly or by the runtime.
GO_NATIVE = re.compile(r"^func (\w+)\([^{\n]*[^{(,\n]$", re.MULTILINE)
# The hooks are in these functions.
GO_FILE_FUNCTION = re.compile(r"^func (?:\(\w+ \*(File|Root)\) )?([A-Z]\w*)\(", re.MULTILINE)


def list_go_natives():
    natives = {}
    template = "{{.ImportPath}}{{range .GoFiles}} {{$.Dir}}/{{.}}{{end}}"
    for system in ("linux", "darwin"):
        variables = os.environ | {"GOOS": system, "GOARCH": "arm64", "CGO_ENABLED": "0"}
        command = ["go", "list", "-e", "-f", template, *GO_PACKAGES]
        for line in subprocess.check_output(command, env=variables, text=True).splitlines():
            package, *files = line.split()
            text = "".join(Path(file).read_text() for file in files)
            text = re.sub(r"\s*//.*", "", text)

            # On macOS, each call of the C library has a trampoline, and passes the gate.
            names = {name for name in GO_NATIVE.findall(text) if not name.endswith("_trampoline")}
            if package == "os":
                names |= {".".join(filter(None, it)) for it in GO_FILE_FUNCTION.findall(text)}
            natives.setdefault(package, set()).update(names)
    return natives


def list_natives(runtime):
    if runtime == "go":
        return list_go_natives()
    return json.loads(subprocess.check_output(LISTERS[runtime]))


def check_replacements(runtime, group, names, replaced):
    """A function that is simulated or refused must be replaced, or else those that reach it."""
    owner = REPORTED_OWNERS[runtime].format(group["owner"]).replace("posix", "os")
    for kind in KINDS:
        if group[kind] not in ("simulated", "refused"):
            continue
        through = group.get(f"{kind}_through", group.get("through"))
        for path in through.split() if through else [f"{owner}.{name}" for name in names]:
            if names and path not in replaced[kind]:
                yield f"{kind}: {path} is listed as {group[kind]}, but is not replaced"


def check(runtime, replaced):
    """Returns the failures. `replaced` has the replaced functions for each kind of program."""
    natives = {owner: set(names) for owner, names in list_natives(runtime).items()}
    total = sum(map(len, natives.values()))

    failures = []
    for group in tomllib.loads((HERE / f"surface/{runtime}.toml").read_text())["group"]:
        assert all(group[kind] in STATUSES for kind in KINDS) and group["why"], group
        # The table has the functions of all supported versions.
        names = natives[group["owner"]] & set(group["names"].split())
        natives[group["owner"]] -= names
        if replaced:
            failures += check_replacements(runtime, group, names, replaced)

    for owner, names in natives.items():
        if names:
            failures.append(f"surface/{runtime}.toml lacks, of {owner}: {' '.join(sorted(names))}")
    print(f"{runtime}: {total} native functions and modules, {len(failures)} failures")
    return failures
