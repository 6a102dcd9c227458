//! `queue`: the replicated work queue of `squall run queue`, with JSON messages.
//!
//! The implementation is in `systems/queue`. This module lists the anomaly that clients see when
//! each of its rules is disabled.

use squall_queue::jobs::Jobs;
use squall_queue::{Rule as Law, node};
use squall_replica::{Options, Replicated};

use super::raft;
use super::rules::{self, Rule};

/// The node: `Replicated<Jobs>`.
pub type Node = Replicated<Jobs>;

const fn rule(law: Law, anomaly: &'static str, flags: &'static str) -> Rule {
    let known = law.known();
    Rule { name: known.name, without: known.without, anomaly, flags }
}

/// The rules that can be disabled.
pub(super) const RULES: &[Rule] = &[
    rule(Law::TakeAway, "two-workers", ""),
    rule(Law::Tokens, "late-worker", ""),
    rule(Law::RunOut, "lost-job", ""),
    rule(Law::Priorities, "wrong-priority", ""),
    rule(Law::Age, "order", ""),
    rule(Law::Delays, "too-early", ""),
    rule(Law::Attempts, "too-many-attempts", ""),
    rule(Law::DeadLetters, "lost-job", ""),
    rule(Law::Keys, "duplicate", ""),
    rule(Law::Refuse, "lost-job", ""),
    rule(Law::GiveBack, "lost-job", ""),
    rule(Law::Heartbeats, "two-workers", ""),
    rule(Law::KeepReserved, "lost-job", "--nemesis kill"),
];

/// Creates the node. Accepts the arguments of [`raft::new`], or `--without` and one of its own
/// rules.
///
/// # Errors
/// If an argument is unknown or has an invalid value.
pub fn new(args: &[String]) -> Result<Node, String> {
    if let Some(law) = rules::without(args, RULES)?.and_then(Law::find) {
        return Ok(without(law));
    }
    raft::options(args).map(node)
}

fn without(law: Law) -> Node {
    let mut options = Options::usual();
    if law == Law::KeepReserved {
        // Snapshot often, so that restarted members recover from a snapshot.
        options.snapshot_entries = 20;
        options.raft.catch_up = 10;
    }
    node(options).beginning_with(law.known().initial)
}
