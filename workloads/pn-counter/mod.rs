//! `pn-counter`: a replicated counter that increases and decreases.

pub(crate) mod client;
pub mod node;
mod rpc_counter;
pub mod seq_counter;

use squall_workload::manual::{ManualFunctions, NumberRange, single_arg_request};
use squall_workload::{
    BuiltInNode, Descriptor, Starter, async_launcher, built_in, handler_launcher, starters,
};

/// The workload's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    manual: ManualFunctions::new(&[("add", &["number"]), ("read", &[])], |f, args| {
        single_arg_request(f, "delta", args)
    })
    .with_numbers(NumberRange::Signed),
    starter: Some(Starter {
        does: "Maintains a counter that can increase and decrease.",
        to_do: Some("send each node's own sum to the others; a read adds up all the sums."),
        programs: STARTERS,
    }),
    checker: Some("counter"),
    former_promises: &["what was added, and no more, is read everywhere in the end"],
    table: "sums",
    ..Descriptor::new(&client::PN_COUNTER, NODES)
};

pub(crate) const STARTERS: &[(&str, &str)] = starters!("py", "js", "go", "rs");

const NODES: &[BuiltInNode] = &[
    BuiltInNode {
        rules: node::RULES,
        ..built_in!("pn-counter", "pn-counter", "a CRDT that merges per-node totals", |args| {
            node::Counter::new(args).map(handler_launcher)
        })
    },
    BuiltInNode {
        rules: seq_counter::RULES,
        ..built_in!(
            "pn-counter",
            "seq-counter",
            "one sum in the seq-kv service, updated by compare-and-set",
            |args| seq_counter::SeqCounter::new(args).map(async_launcher)
        )
    },
    BuiltInNode {
        rules: rpc_counter::RULES,
        ..built_in!(
            "pn-counter",
            "rpc-counter",
            "one sum on the first node, updated by at-most-once RPC",
            rpc_counter::launch
        )
    },
];
