//! `g-set`: a replicated grow-only set.

pub(crate) mod client;

use squall_workload::manual::{Manual, Numbers, single};
use squall_workload::{Descriptor, Embedded, Starter, built_in, plain, starters};

use crate::broadcast::node;

/// The workload's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    manual: Manual::new(&[("add", &["number"]), ("read", &[])], |f, args| {
        single(f, "element", args)
    })
    .with_numbers(Numbers::Reserved),
    starter: Some(Starter {
        does: "Maintains a grow-only set.",
        to_do: Some("periodically send the whole set to the other nodes, which merge it."),
        programs: STARTERS,
    }),
    checker: Some("set-full"),
    former_promises: &["every element that was added is in the set everywhere in the end"],
    table: "values",
    ..Descriptor::new(&client::G_SET, NODES)
};

pub(crate) const STARTERS: &[(&str, &str)] = starters!("py", "js", "go", "rs");

const NODES: &[Embedded] = &[Embedded {
    rules: node::RULES,
    ..built_in!("g-set", "g-set", "the broadcast node, with its values read as a set", |args| {
        node::Broadcast::set(args).map(plain)
    })
}];
