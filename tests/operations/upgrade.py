"""Upgrades three-member clusters one member at a time, under continuous pipelined writes.

It fails if an acknowledged write is lost, if writes stop, or if a command of feature level 3 takes
effect before the last member is upgraded. OLD must have feature level 2, as commit c11e1bb does.
"""

import argparse
import shutil
import signal
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

import resp
import signals
from checks import require_writes
from cluster import Cluster, Failure, log_tails, program, require
from pipelined import (
    PipelinedFilesClient,
    PipelinedLoad,
    PipelinedQueueClient,
    PipelinedRedisClient,
)
from protocols import RedisClient

# Each step waits for this many pipelines' worth of acknowledged writes.
PIPELINES = 12


@dataclass(frozen=True)
class Feature:
    """A use of new commands. `KEY` in its lines is replaced by a key of its own."""

    name: str
    lines: tuple
    # The database in which it creates the key, or `None` if it creates no key.
    database: "int | None" = 0

    def attempt(self, client, key):
        commands = [line.replace("KEY", key).split() for line in self.lines]
        # After a refused SELECT, the rest of a pipeline would write to database 0.
        if commands[0][0] == "SELECT":
            client.pipeline(commands[0])
        client.pipeline(*commands)


STREAMS = (
    Feature("xadd", ("XADD KEY * f v",)),
    Feature("xadd-in-multi", ("MULTI", "SET {KEY}.other 1", "XADD KEY * f v", "EXEC")),
    Feature("xadd-in-script", ("EVAL redis.call('xadd',ARGV[1],'*','f','v') 1 KEY KEY",)),
)
DATABASES = (
    Feature("select", ("SELECT 1", "SET KEY v"), 1),
    Feature("select-in-script", ("EVAL redis.call('select',1);redis.call('set','KEY',1) 0",), 1),
)
PUBLISH = Feature("publish", ("PUBLISH KEY message",), None)
# The client and the new features of each system.
PLANS = {
    "raft-kv": (PipelinedRedisClient, (*STREAMS, *DATABASES)),
    "store": (PipelinedRedisClient, (*STREAMS, PUBLISH)),
    "queue": (PipelinedQueueClient, ()),
    "files": (PipelinedFilesClient, ()),
}


class Upgrade:
    def __init__(self, options, name, directory):
        self.old, self.name = options.old, name
        client, self.features = PLANS[name]
        self.cluster = Cluster(options.new, name, directory / "live", ["n1", "n2", "n3"])
        self.load = PipelinedLoad(self.cluster, client)

    def run(self):
        with self.cluster, self.load:
            self.cluster.start_all(self.old)
            self.load.start()
            self.continues("start the old version")
            members = self.cluster.running()
            for member in members:
                self.require_refusals()
                member.stop()
                self.continues(f"stop {member.name}")
                # A stopped member still counts as old.
                self.require_refusals()
                self.cluster.start(member)
                signals.await_ready(self.cluster, [member])
                self.continues(f"upgrade {member.name}")
            self.use_features("upgraded")
            for member in members:
                member.kill()
            self.cluster.start_all()
            self.continues("kill and restart all")
            self.use_features("restarted")
            self.load.stop()
            require_writes(self.load, self.load.receipts(), members)
            self.check_keys()
            self.report("read through each member")

    def continues(self, step):
        self.load.progress(PIPELINES * self.load.client_type.DEPTH)
        self.report(step)

    def report(self, step):
        print(f"{self.name:8} {step:25} {self.load.acknowledged():7} acknowledged")

    def refusal(self, member, action):
        """Returns the error reply to `action`, or `None`. It is repeated during elections."""
        error = None

        def is_definite():
            nonlocal error
            try:
                action(RedisClient(member.client_port))
                error = None
            except (resp.ErrorReply, OSError) as caught:
                error = caught
            is_transient = str(error).startswith(("CLUSTERDOWN", "UNKNOWN", "TRYAGAIN"))
            return not (is_transient or isinstance(error, OSError))

        self.cluster.until(f"a reply from {member.name}", is_definite, lambda: error)
        return error

    def attempt(self, member, feature, phase):
        key = f"{phase}-{feature.name}-{member.name}"
        return self.refusal(member, lambda client: feature.attempt(client, key))

    def require_refusals(self):
        for member in self.cluster.running():
            for feature in self.features:
                error = self.attempt(member, feature, "early")
                require(error, f"{member.name} accepted {feature.name} before the upgrade ended")

    def use_features(self, phase):
        """A member may take a moment to learn that all others are upgraded."""
        for member in self.cluster.running():
            for feature in self.features:
                self.cluster.until(
                    f"{member.name} to accept {feature.name}",
                    lambda at=member, it=feature: not self.attempt(at, it, phase),
                    lambda at=member, it=feature: self.attempt(at, it, phase),
                )

    def check_keys(self):
        """Requires that only the accepted requests created keys, and in the right database."""
        databases = {feature.database for feature in self.features} - {None}
        for member in self.cluster.running():
            for feature in self.features:
                for phase in ("early", "upgraded", "restarted"):
                    key = f"{phase}-{feature.name}-{member.name}"
                    names = (key, f"{{{key}}}.other") if phase == "early" else (key,)
                    found = [it for it in databases if self.exists(member, it, names)]
                    is_absent = phase == "early" or feature.database is None
                    expected = [] if is_absent else [feature.database]
                    require(found == expected, f"{key} is in databases {found}, not {expected}")

    def exists(self, member, database, keys):
        counts = []

        def read(client):
            counts.append(client.pipeline(("SELECT", database), ("EXISTS", *keys))[-1])

        error = self.refusal(member, read)
        require(not error, f"{member.name} refused to read {keys}: {error}")
        return counts[-1] > 0


def passes(options, name):
    directory = Path(tempfile.mkdtemp(prefix=f"upgrade-{name}-"))
    try:
        Upgrade(options, name, directory).run()
    except Failure as failure:
        print(f"{name} FAILED: {failure}\n{log_tails(directory)}")
        return False
    finally:
        shutil.rmtree(directory)
    return True


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("old", type=program, metavar="OLD", help="the binary to upgrade from")
    parser.add_argument("new", type=program, metavar="NEW", help="the binary to upgrade to")
    parser.add_argument("--systems", nargs="+", choices=PLANS, default=list(PLANS))
    options = parser.parse_args()
    sys.stdout.reconfigure(line_buffering=True)
    # Unwinding the stack kills the members.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    failed = [name for name in options.systems if not passes(options, name)]
    sys.exit(f"failed: {', '.join(failed)}" if failed else 0)


if __name__ == "__main__":
    main()
