//! `broadcast`: a value sent to one node must reach all of them.

pub(crate) mod client;
pub mod node;

use squall_workload::manual::{Manual, Numbers, single};
use squall_workload::wording::short;
use squall_workload::{Descriptor, Embedded, Starter, built_in, plain, starters};

/// The workload's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    manual: Manual::new(&[("broadcast", &["number"]), ("read", &[])], |f, args| {
        single(f, "message", args)
    })
    .with_numbers(Numbers::Reserved),
    starter: Some(Starter {
        does: "Accepts values, and returns all the values that it has received.",
        to_do: Some("send each value to the other nodes, and retry until they acknowledge it."),
        programs: STARTERS,
    }),
    checker: Some("set-full"),
    former_promises: &["every acknowledged value is known to every node in the end"],
    wording,
    table: "values",
    ..Descriptor::new(&client::BROADCAST, NODES)
};

pub(crate) const STARTERS: &[(&str, &str)] = starters!("py", "js", "go", "rs");

const NODES: &[Embedded] = &[Embedded {
    rules: node::RULES,
    ..built_in!(
        "broadcast",
        "broadcast",
        "a star with durable logs, batching and retries; bypasses an unresponsive hub",
        |args| node::Broadcast::new(args).map(plain)
    )
}];

fn wording(f: &str, value: &squall_history::Value) -> Option<String> {
    (f == "broadcast").then(|| format!("broadcast {}", short(value)))
}
