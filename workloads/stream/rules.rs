//! The rules of the built-in node that `--without` can disable.

use squall_workload::Rule;

const NO_FAULT_FLAGS: &str = "--node-count 3 --rate 20 --time-limit 10";
const KILL_FLAGS: &str =
    "--node-count 3 --rate 20 --time-limit 20 --nemesis kill --nemesis-interval 2";

pub(super) const EVENT_TIME: Rule = Rule {
    name: "event-time",
    without: "an event counts toward the newest window instead of its own",
    anomaly: "undercount",
    flags: NO_FAULT_FLAGS,
};
pub(super) const REJECT_LATE: Rule = Rule {
    name: "reject-late",
    without: "a source accepts an event for a window that has closed",
    anomaly: "undercount",
    flags: NO_FAULT_FLAGS,
};
pub(super) const WAIT_FOR_SOURCES: Rule = Rule {
    name: "wait-for-sources",
    without: "a source that is silent for a second counts as idle, and windows close without it",
    anomaly: "undercount",
    flags: "--node-count 3 --rate 20 --time-limit 20 --nemesis partition --nemesis-interval 3",
};
pub(super) const IDLE_SOURCES: Rule = Rule {
    name: "idle-sources",
    without: "a source's watermark advances only with its own events",
    anomaly: "window-not-closed",
    flags: "--node-count 3 --concurrency 2 --rate 20 --time-limit 10",
};
pub(super) const DEDUPLICATE: Rule = Rule {
    name: "deduplicate",
    without: "a batch that arrives twice is applied twice",
    anomaly: "overcount",
    flags: "--node-count 3 --rate 20 --time-limit 10 --latency 100",
};
pub(super) const SAVE_OFFSETS: Rule = Rule {
    name: "save-offsets",
    without: "a checkpoint has the totals but not the offsets, so a restart replays everything",
    anomaly: "overcount",
    flags: KILL_FLAGS,
};
pub(super) const ATOMIC_CHECKPOINT: Rule = Rule {
    name: "atomic-checkpoint",
    without: "offsets are saved after every batch, but totals only at checkpoints",
    anomaly: "undercount",
    flags: KILL_FLAGS,
};

pub(super) const ALL: &[Rule] = &[
    EVENT_TIME,
    REJECT_LATE,
    WAIT_FOR_SOURCES,
    IDLE_SOURCES,
    DEDUPLICATE,
    SAVE_OFFSETS,
    ATOMIC_CHECKPOINT,
];
