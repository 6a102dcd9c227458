//! `membership`: every node tracks which nodes are alive.

mod check;
mod client;
mod faults;
mod node;

use squall_workload::manual::ManualFunctions;
use squall_workload::{
    BuiltInNode, Descriptor, Request, Starter, built_in, handler_launcher, starters,
};

/// The workload's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    manual: ManualFunctions::new(&[("members", &[])], |f, _| Request::without_fields(f)),
    starter: Some(Starter {
        does: "Reports that this node is alive.",
        to_do: Some("probe the other nodes, and list those that respond."),
        programs: STARTERS,
    }),
    wording: |f, value| {
        let names = value.as_list().filter(|_| f == "members")?;
        let names: Vec<_> = names.iter().filter_map(|name| name.as_text()).collect();
        Some(match names.len() {
            1..=8 => format!("saw {} alive", names.join(", ")),
            count => format!("saw {count} nodes alive"),
        })
    },
    ..Descriptor::new(&client::MEMBERSHIP, NODES)
};

const STARTERS: &[(&str, &str)] = starters!("py", "js", "go", "rs");

const NODES: &[BuiltInNode] = &[BuiltInNode {
    rules: node::RULES,
    ..built_in!(
        "membership",
        "swim",
        "SWIM with Lifeguard, the core of squall run gossip",
        |args| { node::Member::new(args).map(handler_launcher) }
    )
}];
