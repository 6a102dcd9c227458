//! Faulty nodes derived from the built-in ones. Both tests cover every entry of `WORKLOADS`, so a
//! new workload needs no change here unless it has an exception.

mod cheating;
mod tampering;
mod wrapped;

use squall_workbench::nodes::{BuiltInNode, for_workload};
use squall_workbench::workloads::{Workload, descriptor};
use squall_workbench::{RunVerdict, Settings};

use crate::fixture::with_nodes;

/// Returns the built-in nodes that implement all of a workload's functions at its default
/// consistency level, and whose clients trust a single response.
fn fully_implemented_nodes(workload: &Workload) -> impl Iterator<Item = &'static BuiltInNode> {
    let outvoted = descriptor(workload.name).unwrap().byzantine_tolerant;
    let nodes = for_workload(workload.name).filter(|node| !outvoted.contains(&node.name));
    nodes.filter(|node| node.model.is_none() && node.functions.is_none())
}

/// Returns settings for three nodes and no faults.
fn fault_free_settings(node: &'static BuiltInNode) -> Settings {
    with_nodes(3, Settings { time_limit_ms: 20_000, ..Settings::for_built_in(node) })
}

const fn is_rejected(word: RunVerdict) -> bool {
    matches!(word, RunVerdict::Broken | RunVerdict::NodeError)
}
