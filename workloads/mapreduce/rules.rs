//! The rules of the built-in node that `--without` can disable.

use squall_workload::Rule;

const NO_FAULT_FLAGS: &str = "--node-count 5 --time-limit 20";
const KILL_FLAGS: &str =
    "--node-count 5 --time-limit 30 --nemesis kill,partition --nemesis-interval 1";

pub(super) const LEASES: Rule = Rule {
    name: "leases",
    without: "the coordinator waits forever for a worker that has failed",
    anomaly: "job-stuck",
    flags: KILL_FLAGS,
};
pub(super) const COMMIT_ONCE: Rule = Rule {
    name: "commit-once",
    without: "the output of every finished attempt is used, including that of a backup",
    anomaly: "overcount",
    flags: NO_FAULT_FLAGS,
};
pub(super) const BARRIER: Rule = Rule {
    name: "barrier",
    without: "reduce tasks start while the last map task is still running",
    anomaly: "undercount",
    flags: NO_FAULT_FLAGS,
};
pub(super) const RERUN_MAPS: Rule = Rule {
    name: "rerun-maps",
    without: "a map task stays committed after its worker has lost the output",
    anomaly: "job-stuck",
    flags: KILL_FLAGS,
};
pub(super) const COMPLETE_SHUFFLE: Rule = Rule {
    name: "complete-shuffle",
    without: "a reducer skips the map outputs that it cannot fetch",
    anomaly: "undercount",
    flags: KILL_FLAGS,
};
pub(super) const HASH_PARTITION: Rule = Rule {
    name: "hash-partition",
    without: "a mapper deals its words to the reducers in turn, so that two attempts differ",
    anomaly: "undercount",
    flags: KILL_FLAGS,
};
pub(super) const BACKUPS: Rule = Rule {
    name: "backups",
    without: "the coordinator waits for a straggler for as long as it renews its lease",
    anomaly: "job-stuck",
    flags: "--node-count 5 --time-limit 20 --stall 60",
};

pub(super) const ALL: &[Rule] =
    &[LEASES, COMMIT_ONCE, BARRIER, RERUN_MAPS, COMPLETE_SHUFFLE, HASH_PARTITION, BACKUPS];
