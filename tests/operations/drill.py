"""Upgrades, resizes, backs up and restores real clusters while clients write to them.

It fails if an acknowledged write is lost, if writes stop, or if a command does not do its job.
"""

import argparse
import shutil
import sys
import tempfile
import time
import traceback
from contextlib import contextmanager
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from descriptors import SYSTEMS
from harness.checks import Failure, require
from harness.cluster import Cluster
from harness.processes import execute, init_script, log_tails, program
from load import Load


class Drill:
    def __init__(self, options, name, directory):
        self.options, self.name, self.directory = options, name, directory
        self.system = SYSTEMS[name]
        self.cluster = Cluster(options.bin, name, directory / "live", ["n1", "n2", "n3"])
        self.load = Load(self.cluster, self.system.client)
        self.checked = set()
        self.step_began = time.monotonic()

    def run(self):
        old = self.options.old
        with self.cluster, self.load:
            self.cluster.start_all(old)
            self.load.start()
            self.continues("start (old version)" if old else "start")
            if old:
                self.upgrade()
            self.grow()
            self.replace_first()
            self.replace_leader()
            self.restart()
            self.back_up()
            self.fail_members()
            self.recover_from_survivor()

    def upgrade(self):
        members, backups = self.cluster.running(), []
        for count, member in enumerate(members):
            backups.append(self.back_up_with_old_binary(count))
            member.stop()
            self.cluster.start(member)
            self.continues(f"upgrade {member.name}")
        self.cluster.settle()
        for count, (file, receipts) in enumerate(backups):
            with self.restored(f"restore old backup {count}", file, ["a", "b", "c"], receipts):
                pass

    def back_up_with_old_binary(self, upgraded):
        receipts, file = self.load.receipts(), self.directory / f"old-{upgraded}.backup"
        at = self.cluster.running()[0].address
        execute(self.options.old, "backup", file, "--at", at).succeeded()
        return file, receipts

    def grow(self):
        self.cluster.add("n4")
        self.cluster.add("n5")
        self.cluster.settle()
        self.continues("grow to five")

    def replace_first(self):
        first = self.cluster.members["n1"]
        first.kill()
        self.cluster.remove(first)
        self.cluster.add("n6")
        self.cluster.settle()
        self.continues("replace n1")

    def replace_leader(self):
        leader = self.cluster.leader()
        self.cluster.remove(leader)
        status = leader.wait()
        require(status == 0, f"{leader.name} exited with status {status} after its removal")
        execute(*self.cluster.command(leader)).refused("was removed")
        self.cluster.add("n7")
        self.cluster.settle()
        self.continues(f"replace leader {leader.name}")

    def restart(self):
        """Restarts a founder and a joined member. The flags of both still refer to n1."""
        running = self.cluster.running()
        joined = next(member for member in running if "--join" in member.flags)
        for member in (running[0], joined):
            member.kill()
            self.cluster.start(member)
            self.cluster.settle()
        self.continues(f"restart {running[0].name}, {joined.name}")

    def back_up(self):
        receipts, file = self.load.receipts(), self.directory / "live.backup"
        self.cluster.operate("backup", file, at=self.cluster.running()[-1]).succeeded()
        self.continues("back up")
        # The restored cluster does not need to compete with this load for the CPU.
        self.load.stop()
        with self.restored("restore", file, ["a", "b", "c"], receipts) as cluster:
            # Only the restored writes are certain to have reached every member.
            if self.system.full_copy_members_max == len(cluster.members):
                cluster.stop_all()
                self.restore_member("survivor of three", cluster.members["b"], receipts)

    def fail_members(self):
        """Kills the oldest members, so that the data must come from those that joined."""
        self.check("all writes", self.load, self.load.receipts())
        self.system.await_redundancy(self.cluster)
        victims = self.cluster.running()[: self.system.tolerated_failures]
        for member in victims:
            member.kill()
        # With a bare majority left, this write also brings every survivor's log up to date.
        self.load.write_once("last")
        step = f"kill {', '.join(member.name for member in victims)}"
        self.check(step, self.load, self.load.receipts())

    def recover_from_survivor(self):
        survivor = self.cluster.running()[-1]
        self.cluster.stop_all()
        if self.system.full_copy_members_max is None:
            self.restore_member("single survivor", survivor, self.load.receipts())
            return
        file = self.directory / "refused.backup"
        execute(self.options.bin, "backup", file, "--data", survivor.data).refused("only a part")
        require(not list(self.directory.glob("refused.*")), "a refused backup left a file")
        self.report("single survivor", "refused, as expected")

    def restore_member(self, step, member, receipts):
        file = self.directory / "survivor.backup"
        execute(self.options.bin, "backup", file, "--data", member.data).succeeded()
        with self.restored(step, file, ["solo"], receipts):
            pass

    @contextmanager
    def restored(self, step, file, names, receipts):
        """Starts a cluster from a backup, and checks its old and new writes."""
        data = self.directory / f"from-{file.stem}"
        flags = ["--data", data, "--members", ",".join(names)]
        execute(self.options.bin, "restore", file, *flags).succeeded()
        with Cluster(self.options.bin, self.name, data, names) as cluster:
            cluster.start_all()
            with Load(cluster, self.system.client, receipts) as load:
                load.start()
                load.progress(self.options.writes)
            # Checking last also detects new writes that reuse the IDs of restored ones.
            self.check(step, load, load.receipts())
            yield cluster

    def continues(self, step):
        """Requires further writes, and checks the new ones. Later steps check all of them."""
        self.load.progress(self.options.writes)
        new = {key: it for key, it in self.load.receipts().items() if key not in self.checked}
        self.checked.update(new)
        self.check(step, self.load, new)

    def check(self, step, load, receipts):
        lost = load.lost(receipts)
        self.report(step, f"{len(receipts):5} acknowledged, {len(lost)} lost")
        require(not lost, f"lost writes: {[(key, receipts[key]) for key in lost[:10]]}")

    def report(self, step, result):
        began, self.step_began = self.step_began, time.monotonic()
        print(f"{self.name:8} {step:20} {result:27} {self.step_began - began:5.1f} s", flush=True)


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bin", required=True, type=program, help="the squall binary to test")
    parser.add_argument("--old", type=program, help="start with this binary, and upgrade from it")
    parser.add_argument("--writes", type=int, default=12, help="minimum writes after each step")
    parser.add_argument("--keep", action="store_true", help="keep the data directories and logs")
    parser.add_argument("systems", nargs="+", choices=SYSTEMS, metavar="SYSTEM")
    return parser.parse_args()


def passes(options, name):
    directory = Path(tempfile.mkdtemp(prefix=f"drill-{name}-"))
    try:
        Drill(options, name, directory).run()
    except Failure as failure:
        # The stack identifies the step.
        steps = [it.name for it in traceback.extract_tb(failure.__traceback__)][2:]
        print(f"{name} FAILED in {' > '.join(steps)}: {failure}\n{log_tails(directory)}")
        return False
    except Exception:
        print(log_tails(directory))
        raise
    finally:
        if options.keep:
            print(f"The files are in {directory}")
        else:
            shutil.rmtree(directory)
    return True


def main():
    options = parse_options()
    init_script()
    failed = [name for name in options.systems if not passes(options, name)]
    sys.exit(f"failed: {', '.join(failed)}" if failed else 0)


if __name__ == "__main__":
    main()
