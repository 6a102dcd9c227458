//! `election`: leader election with at most one leader per term.

pub(crate) mod client;
pub mod node;

use squall_workload::manual::Manual;
use squall_workload::wording::field;
use squall_workload::{Descriptor, Embedded, Starter, built_in, plain, starters};

/// The workload's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    manual: Manual::new(&[("leader", &[])], |_, _| client::leader()),
    starter: Some(Starter {
        does: "Reports the cluster's leader, which is always this node.",
        to_do: Some("hold elections, so that a majority chooses one leader per term."),
        programs: STARTERS,
    }),
    checker: Some("election"),
    former_promises: &["a term has one leader at most, and in the end all nodes know the same one"],
    wording,
    ..Descriptor::new(&client::ELECTION, NODES)
};

pub(crate) const STARTERS: &[(&str, &str)] = starters!("py", "js", "go", "rs");

const NODES: &[Embedded] = &[Embedded {
    promises: &["vote"],
    rules: node::RULES,
    ..built_in!(
        "election",
        "election",
        "Raft's leader election: a majority of votes elects a term's leader",
        |args| node::Election::new(args).map(plain)
    )
}];

fn wording(f: &str, value: &squall_history::Value) -> Option<String> {
    let term = field(value, "term").filter(|_| f == "leader")?;
    Some(match field(value, "leader") {
        Some(leader) => format!("learned that {leader} leads in term {term}"),
        None => format!("learned that term {term} has no leader"),
    })
}
