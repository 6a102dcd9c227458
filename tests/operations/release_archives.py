"""Opens the data directories, backups and exports that earlier releases wrote.

The archives are in `squall/tests/data`, in a folder for each release. It fails unless every value
can be read through every member.
"""

from __future__ import annotations

import argparse
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
import old_values
import signals
from harness.checks import Failure, require
from harness.cluster import Cluster
from harness.ports import HOST
from harness.processes import execute, init_script, log_tails, program
from protocols import RETRYABLE, ask

DATA = Path(__file__).resolve().parents[2] / "squall/tests/data"
MEMBERS = ["n1", "n2", "n3"]


@dataclass(frozen=True)
class Stored:
    """One system's part of an archive."""

    system: str
    # Reads all values through a client port.
    check: Callable[[int], None]
    # Holds the members' directories.
    folder: str
    # A backup or an export with the same values, if the archive has one.
    backup: str | None = None


def with_backup(system: str, check: Callable[[int], None]) -> Stored:
    return Stored(system, check, f"{system}-data", f"{system}.backup")


# The contents of an archive, by its name.
CONTENTS = {
    "raft-kv.tgz": [Stored("raft-kv", old_values.first_keys, "data")],
    "systems.txz": [
        Stored("raft-kv", old_values.typed_keys, "raft-kv-files", "7001.resp"),
        Stored("store", old_values.typed_keys, "store-files", "7101.resp"),
        Stored("queue", old_values.tasks, "queue-files"),
        Stored("chat", old_values.messages, "chat-files"),
        Stored("poll", old_values.votes, "poll-files"),
    ],
    "snapshots.txz": [
        with_backup("raft-kv", old_values.scripted_key),
        with_backup("store", old_values.scripted_key),
        with_backup("queue", old_values.one_task),
        with_backup("chat", old_values.one_message),
        with_backup("files", old_values.objects),
    ],
    "streams.txz": [
        with_backup("raft-kv", partial(old_values.stream, database=3)),
        with_backup("store", old_values.stream),
        with_backup("files", old_values.bucket_settings),
    ],
}


@contextmanager
def started(binary: str, system: str, directory: Path) -> Iterator[Cluster]:
    with Cluster(binary, system, directory, MEMBERS) as cluster:
        cluster.start_all()
        signals.await_ready(cluster, cluster.running())
        yield cluster


def require_values(cluster: Cluster, stored: Stored) -> None:
    for member in cluster.running():
        ask(cluster, member, stored.check)


def open_directories(binary: str, stored: Stored, root: Path) -> None:
    with started(binary, stored.system, root / stored.folder) as cluster:
        require_values(cluster, stored)


def restore(binary: str, stored: Stored, file: Path) -> None:
    """Restores a backup into new directories, or an export into a new cluster."""
    directory, is_export = file.with_name(f"{stored.system}-restored"), file.suffix == ".resp"
    execute(binary, "backup", file, "--verify").succeeded()
    if not is_export:
        execute(binary, "restore", file, "--data", directory).succeeded()

    with started(binary, stored.system, directory) as cluster:
        if is_export:
            address = f"{HOST}:{cluster.running()[0].client_port}"
            execute(binary, "restore", file, "--at", address).succeeded()
        require_values(cluster, stored)


def open_archive(binary: str, archive: Path, root: Path) -> None:
    execute("tar", "-xf", archive, "-C", root).succeeded()
    contents = CONTENTS[archive.name]
    known = {name for stored in contents for name in (stored.folder, stored.backup) if name}
    # Members would start on a missing folder, and an unknown file would go untested.
    found = {path.name for path in root.iterdir()}
    require(found == known, f"the archive has {sorted(found)}, not {sorted(known)}")

    for stored in contents:
        open_directories(binary, stored, root)
        if stored.backup:
            restore(binary, stored, root / stored.backup)


def passes(binary: str, archive: Path) -> bool:
    began, name = time.monotonic(), f"{archive.parent.name}/{archive.name}"
    with tempfile.TemporaryDirectory(prefix="old-data-") as directory:
        try:
            open_archive(binary, archive, Path(directory))
        except (Failure, *RETRYABLE) as failure:
            print(f"{name} FAILED: {failure}\n{log_tails(Path(directory))}")
            return False
    print(f"{name:22} opens whole {time.monotonic() - began:5.1f} s")
    return True


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=program, metavar="SQUALL")
    parser.add_argument(
        "archives", nargs="*", metavar="ARCHIVE", help="such as c11e1bb/systems.txz (default: all)"
    )
    options = parser.parse_args()
    init_script()
    archives = [DATA / name for name in options.archives] or sorted(DATA.glob("*/*.t[gx]z"))
    if not archives:
        sys.exit(f"{DATA} has no archives")
    failed = [str(archive) for archive in archives if not passes(options.binary, archive)]
    sys.exit(f"failed: {', '.join(failed)}" if failed else 0)


if __name__ == "__main__":
    main()
