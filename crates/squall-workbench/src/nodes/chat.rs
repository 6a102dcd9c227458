//! `chat`: the replicated chat of `squall run chat`, with JSON messages.
//!
//! The implementation is in `systems/chat`. This module lists the anomaly that clients see when
//! each of its rules is disabled.

use squall_chat::Rule as Law;
use squall_chat::lines::Lines;
use squall_replica::{Options, Replicated};

use super::raft;
use super::rules::{self, Rule};

/// The node: `Replicated<Lines>`.
pub type Node = Replicated<Lines>;

const fn rule(law: Law, anomaly: &'static str, flags: &'static str) -> Rule {
    let known = law.known();
    Rule { name: known.name, without: known.without, anomaly, flags }
}

/// The rules that can be disabled.
pub(super) const RULES: &[Rule] = &[
    rule(Law::Ids, "duplicate", ""),
    rule(Law::OwnIds, "inconsistent-offsets", ""),
    rule(Law::Count, "skipped-message", ""),
    rule(Law::NextPart, "skipped-message", ""),
    rule(Law::After, "repeated-message", ""),
    rule(Law::Keep, "skipped-message", ""),
    rule(Law::KeepLast, "skipped-message", "--nemesis kill"),
    rule(Law::KeepCount, "inconsistent-offsets", "--nemesis kill"),
    rule(Law::Sender, "wrong-sender", ""),
    rule(Law::OwnCount, "skipped-message", ""),
    rule(Law::FirstPlace, "inconsistent-offsets", ""),
    rule(Law::Append, "inconsistent-offsets", ""),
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
    raft::options(args).map(Node::new)
}

fn without(law: Law) -> Node {
    let mut options = Options::usual();
    if matches!(law, Law::KeepLast | Law::KeepCount) {
        // Snapshot often, so that restarted members recover from a snapshot.
        options.snapshot_entries = 20;
        options.raft.catch_up = 10;
    }
    Node::new(options).beginning_with(law.known().initial)
}
