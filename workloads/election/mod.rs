//! `election`: leader election with at most one leader per term.

pub(crate) mod client;
pub mod node;

use squall_workload::manual::ManualFunctions;
use squall_workload::wording::format_field;
use squall_workload::{BuiltInNode, Descriptor, Starter, built_in, handler_launcher, starters};

/// The workload's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    manual: ManualFunctions::new(&[("leader", &[])], |_, _| client::leader_request()),
    starter: Some(Starter {
        does: "Reports the cluster's leader, which is always this node.",
        to_do: Some("hold elections, so that a majority chooses one leader per term."),
        programs: STARTERS,
    }),
    checker: Some("election"),
    former_promises: &["a term has one leader at most, and in the end all nodes know the same one"],
    wording: describe_operation,
    ..Descriptor::new(&client::ELECTION, NODES)
};

pub(crate) const STARTERS: &[(&str, &str)] = starters!("py", "js", "go", "rs");

const NODES: &[BuiltInNode] = &[BuiltInNode {
    promises: &["vote"],
    rules: node::RULES,
    ..built_in!(
        "election",
        "election",
        "Raft's leader election: a majority of votes elects a term's leader",
        |args| node::Election::new(args).map(handler_launcher)
    )
}];

fn describe_operation(f: &str, value: &squall_history::Value) -> Option<String> {
    let term = format_field(value, "term").filter(|_| f == "leader")?;
    Some(match format_field(value, "leader") {
        Some(leader) => format!("learned that {leader} leads in term {term}"),
        None => format!("learned that term {term} has no leader"),
    })
}
