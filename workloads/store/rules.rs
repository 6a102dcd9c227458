//! The store's rules that can be disabled, by consistency level.

use squall_replica::groups::{InjectedBug, Level};

use squall_workload::Rule;

/// The rule that keeps the pipelined requests of one client in order.
pub(super) const PIPELINE_ORDER: &str = "pipeline-order";

const PARTITION_FLAGS: &str = "--node-count 3 --rate 50 --nemesis partition";
const SLOW_NETWORK_FLAGS: &str =
    "--node-count 3 --rate 300 --time-limit 3 --latency 20 --latency-dist exponential";
const LOSSY_FLAGS: &str =
    "--node-count 3 --rate 100 --time-limit 3 --recovery 3 --latency 20 --nemesis drop,partition";

/// Declares the rules of a level, and the mistake that disabling each one introduces.
macro_rules! rules {
    ($rules:ident, $mistakes:ident;
     $($name:literal $mistake:ident $anomaly:literal $flags:expr, without $without:literal;)*) => {
        pub(super) const $rules: &[Rule] =
            &[$(Rule { name: $name, without: $without, anomaly: $anomaly, flags: $flags },)*];
        const $mistakes: &[(&str, InjectedBug)] = &[$(($name, InjectedBug::$mistake),)*];
    };
}

/// Without any one of these rules, a store that claims linearizability provides a weaker level.
pub(super) const LEADER_RULES: &[Rule] = &[
    Rule {
        name: "wait-for-copies",
        without: "the leader acknowledges a write before replicating it",
        anomaly: "stale-read",
        flags: PARTITION_FLAGS,
    },
    Rule {
        name: "ask-the-leader",
        without: "any node serves a read from its own replica",
        anomaly: "stale-read",
        flags: PARTITION_FLAGS,
    },
    Rule {
        name: PIPELINE_ORDER,
        without: "a pipelined request takes a new route and overtakes the one before it",
        anomaly: "stale-read",
        flags: "--concurrency 20 --pipeline 64 --rate 100 --time-limit 20 --nemesis kill \
                --nemesis-interval 1",
    },
];

rules! {
    OF_R2W2, MISTAKES_OF_R2W2;
    "newest" FirstAnswer "stale-read" PARTITION_FLAGS,
        without "a read returns the first response from its quorum";
    "read-quorum" OneRead "stale-read" PARTITION_FLAGS,
        without "a read queries only one replica";
    "write-quorum" OneWrite "stale-read" SLOW_NETWORK_FLAGS,
        without "a write is acknowledged as soon as one replica has it";
    "write-back" NoWriteBack "not-linearizable" SLOW_NETWORK_FLAGS,
        without "a read returns a value that only one replica has";
    "ask-first" ClockOnly "stale-read" "--node-count 3 --rate 50 --nemesis clock-skew",
        without "a write takes its version from the clock alone";
    "unknown" FalseRefusal "aborted-read" LOSSY_FLAGS,
        without "a write that misses its quorum is reported as definitely failed";
    "tombstones" NoTombstones "stale-read" PARTITION_FLAGS,
        without "a replica forgets that a key was deleted";
    "newer-only" LastArrival "stale-read" SLOW_NETWORK_FLAGS,
        without "a replica keeps the write that arrives last, regardless of its version";
}

rules! {
    OF_R1W1, MISTAKES_OF_R1W1;
    "disk" NoDisk "forgotten-write" "--node-count 3 --rate 50 --nemesis partition,kill",
        without "a replica acknowledges a write that it has only in memory";
    "hand-over" NoHandOver "diverged" PARTITION_FLAGS,
        without "replicas never exchange the writes that they missed";
    "hand-over-deletes" NoRemovals "diverged" PARTITION_FLAGS,
        without "replicas exchange values but not deletes";
    "keep-version" NewVersion "forgotten-write" PARTITION_FLAGS,
        without "an old write gets a new version when it is forwarded";
}

/// Returns the level to serve and the mistake to introduce when `rule` is disabled at `level`.
pub(super) fn level_without_rule(rule: &str, level: Level) -> (Level, Option<InjectedBug>) {
    let mut mistakes = MISTAKES_OF_R2W2.iter().chain(MISTAKES_OF_R1W1);
    match rule {
        "wait-for-copies" => (Level::Async, None),
        "ask-the-leader" => (Level::Stale, None),
        _ => (level, mistakes.find(|(name, _)| *name == rule).map(|(_, bug)| *bug)),
    }
}
