//! `g-counter`: a replicated counter that only increases.

pub(crate) mod client;

use squall_workload::manual::{ManualFunctions, single_arg_request};
use squall_workload::{BuiltInNode, Descriptor, Starter, built_in, handler_launcher};

use crate::pn_counter::{STARTERS, node};

/// The workload's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    manual: ManualFunctions::new(&[("add", &["number"]), ("read", &[])], |f, args| {
        single_arg_request(f, "delta", args)
    }),
    starter: Some(Starter {
        does: "Maintains a counter that only increases.",
        to_do: Some("send each node's own sum to the others; a read adds up all the sums."),
        programs: STARTERS,
    }),
    checker: Some("g-counter"),
    former_promises: &["what was added, and no more, is read everywhere in the end"],
    table: "sums",
    ..Descriptor::new(&client::G_COUNTER, NODES)
};

const NODES: &[BuiltInNode] = &[BuiltInNode {
    rules: node::RULES,
    ..built_in!("g-counter", "g-counter", "a CRDT that merges per-node totals", |args| {
        node::Counter::new(args).map(handler_launcher)
    })
}];
