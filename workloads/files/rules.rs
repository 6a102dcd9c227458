//! The mistakes of the built-in node. Each is made by the simulated host, so the production code
//! has no switch for it.

use squall_workload::Rule;

pub(super) const SYNC: Rule = Rule {
    name: "sync",
    without: "a shard is acknowledged seconds before it is written to the disk",
    anomaly: "lost-file",
    flags: "--node-count 3 --nemesis kill --rate 20 --time-limit 30",
};
pub(super) const CHECKSUMS: Rule = Rule {
    name: "checksums",
    without: "a shard is used without verifying its checksum",
    anomaly: "corrupt-file",
    flags: "--node-count 3 --rate 20 --time-limit 30",
};
pub(super) const ALL_SHARDS: Rule = Rule {
    name: "all-shards",
    without: "a shard counts as stored once it has been sent",
    anomaly: "lost-file",
    flags: "--node-count 3 --nemesis partition --rate 20 --time-limit 30",
};
pub(super) const OPEN_WRITES: Rule = Rule {
    name: "open-writes",
    without: "every shard that the index does not name yet is collected at once",
    anomaly: "lost-file",
    flags: "--node-count 3 --nemesis pause --latency 100 --rate 20 --time-limit 30",
};
pub(super) const REPAIR: Rule = Rule {
    name: "repair",
    without: "a damaged shard is never rebuilt",
    anomaly: "lost-file",
    flags: "--node-count 3",
};
pub(super) const GARBAGE_COLLECTION: Rule = Rule {
    name: "collection",
    without: "the shards of replaced files are never removed",
    anomaly: "orphan-data",
    flags: "--node-count 3",
};
pub(super) const FRESH_READS: Rule = Rule {
    name: "fresh-reads",
    without: "reads and listings use the local replica of the index",
    anomaly: "not-linearizable",
    flags: "--node-count 3 --nemesis partition --rate 20 --time-limit 30",
};
pub(super) const ATOMIC_CONDITIONS: Rule = Rule {
    name: "atomic-conditions",
    without: "a write's condition is checked before the upload instead of at the commit",
    anomaly: "not-linearizable",
    flags: "--node-count 3 --latency 50 --rate 20 --time-limit 30",
};

pub(super) const RULES: &[Rule] = &[
    SYNC,
    CHECKSUMS,
    ALL_SHARDS,
    OPEN_WRITES,
    REPAIR,
    GARBAGE_COLLECTION,
    FRESH_READS,
    ATOMIC_CONDITIONS,
];
