//! The built-in nodes of all workloads.

use squall_workloads::DESCRIPTORS;
use squall_world::knobs::Knobs;

use super::workloads::descriptor;

pub use squall_workload::{BuiltInNode, NodeSetup, Rule, ServeError, kv};
pub use squall_workloads::broadcast::node as broadcast;
pub use squall_workloads::chat::node as chat;
pub use squall_workloads::clocks::node as clocks;
pub use squall_workloads::echo::node as echo;
pub use squall_workloads::election::node as election;
pub use squall_workloads::kafka::naive as kafka_naive;
pub use squall_workloads::kafka::node as kafka;
pub use squall_workloads::lin_kv::abd;
pub use squall_workloads::lin_kv::abd_async;
pub use squall_workloads::lin_kv::proxy as lin_kv;
pub use squall_workloads::lin_kv::raft;
pub use squall_workloads::lock::node as lock;
pub use squall_workloads::pn_counter::node as counter;
pub use squall_workloads::pn_counter::seq_counter;
pub use squall_workloads::presence::node as presence;
pub use squall_workloads::queue::node as queue;
pub use squall_workloads::txn_list_append::node as txn;
pub use squall_workloads::txn_list_append::raft as raft_txn;
pub use squall_workloads::txn_rw_register::node as local_txn;
pub use squall_workloads::unique_ids::node as unique_ids;
pub use squall_workloads::unique_ids::tso;

/// All built-in nodes, grouped by workload. The first node of a workload is its default.
pub static NODES: &[BuiltInNode] = &{
    let mut nodes = [DESCRIPTORS[0].nodes[0]; node_count()];
    let (mut filled, mut at) = (0, 0);
    while at < DESCRIPTORS.len() {
        let own = DESCRIPTORS[at].nodes;
        nodes.split_at_mut(filled).1.split_at_mut(own.len()).0.copy_from_slice(own);
        (filled, at) = (filled + own.len(), at + 1);
    }
    nodes
};

const fn node_count() -> usize {
    let (mut count, mut at) = (0, 0);
    while at < DESCRIPTORS.len() {
        (count, at) = (count + DESCRIPTORS[at].nodes.len(), at + 1);
    }
    count
}

/// Returns the built-in nodes of a workload. The first is the default.
pub fn for_workload(workload: &str) -> impl Iterator<Item = &'static BuiltInNode> {
    NODES.iter().filter(move |node| node.workload == workload)
}

/// Returns every rule that can be disabled, with its workload and the name of its node.
pub fn rules() -> impl Iterator<Item = (&'static str, &'static str, &'static Rule)> {
    NODES.iter().flat_map(|node| node.rules.iter().map(|rule| (node.workload, node.name, rule)))
}

/// Returns whether the plan's nodes deduplicate retried requests. For other than built-in nodes,
/// passing `--retries` implies that they do.
pub(crate) fn deduplicates_requests(workload: &str, knobs: &Knobs) -> bool {
    let known = descriptor(workload).map_or(&[][..], |it| it.deduplicating);
    knobs.nodes.built_in.as_deref().is_none_or(|name| known.contains(&name))
}

/// Returns whether the clients of a built-in node wait for f + 1 matching replies.
pub(crate) fn requires_matching_replies(workload: &str, node: &str) -> bool {
    descriptor(workload).is_some_and(|it| it.byzantine_tolerant.contains(&node))
}
