"""A small file system for each member, mounted in a private namespace. Linux only."""

import errno
import os
import shutil
import sys

from cluster import Cluster, Member, execute

DISK_BYTES = 128 << 20
UNSHARE = ("unshare", "--user", "--map-root-user", "--mount")
# Set in the environment of the process that runs inside the namespace.
MARKER = "SQUALL_TEST_NAMESPACE"


def enter_namespace():
    """Restarts this program in a namespace in which it may mount, unless it is already there."""
    if MARKER in os.environ:
        return
    need = f"the members' disks need `{' '.join(UNSHARE)}`"
    if not shutil.which(UNSHARE[0]):
        sys.exit(f"{need}, which is not installed")
    probe = execute(*UNSHARE, "true")
    if probe.status != 0:
        sys.exit(f"{need}, which this machine does not permit:\n{probe}")
    os.execvpe(UNSHARE[0], [*UNSHARE, sys.executable, *sys.argv], {**os.environ, MARKER: "1"})


class MemberWithDisk(Member):
    def __init__(self, name, directory):
        super().__init__(name, directory)
        self.disk = directory / f"disk-{name}"
        self.data, self._ballast = self.disk / name, self.disk / "ballast"
        self.disk.mkdir()
        execute("mount", "-t", "tmpfs", "-o", f"size={DISK_BYTES}", "tmpfs", self.disk).succeeded()

    def wipe(self):
        """Kills the member, and empties its data directory."""
        self.kill()
        if self.data.exists():
            shutil.rmtree(self.data)
        self.data.mkdir()

    def fill_disk(self):
        with self._ballast.open("ab", buffering=0) as ballast:
            try:
                while True:
                    ballast.write(bytes(1 << 20))
            except OSError as error:
                if error.errno != errno.ENOSPC:
                    raise

    def free_disk(self):
        self._ballast.unlink()


class ClusterWithDisks(Cluster):
    def new_member(self, name):
        return MemberWithDisk(name, self.directory)

    def __exit__(self, *error):
        super().__exit__(*error)
        for member in self.members.values():
            execute("umount", member.disk).succeeded()
