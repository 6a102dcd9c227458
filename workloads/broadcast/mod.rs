//! `broadcast`: a value sent to one node must reach all of them.

pub(crate) mod client;
pub mod node;

use squall_workload::manual::{ManualFunctions, NumberRange, single_arg_request};
use squall_workload::wording::format_truncated;
use squall_workload::{BuiltInNode, Descriptor, Starter, built_in, handler_launcher, starters};

/// The workload's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    manual: ManualFunctions::new(&[("broadcast", &["number"]), ("read", &[])], |f, args| {
        single_arg_request(f, "message", args)
    })
    .with_numbers(NumberRange::Reserved),
    starter: Some(Starter {
        does: "Accepts values, and returns all the values that it has received.",
        to_do: Some("send each value to the other nodes, and retry until they acknowledge it."),
        programs: STARTERS,
    }),
    checker: Some("set-full"),
    former_promises: &["every acknowledged value is known to every node in the end"],
    wording: describe_operation,
    table: "values",
    ..Descriptor::new(&client::BROADCAST, NODES)
};

pub(crate) const STARTERS: &[(&str, &str)] = starters!("py", "js", "go", "rs");

const NODES: &[BuiltInNode] = &[BuiltInNode {
    rules: node::RULES,
    ..built_in!(
        "broadcast",
        "broadcast",
        "a star with durable logs, batching and retries; bypasses an unresponsive hub",
        |args| node::Broadcast::new(args).map(handler_launcher)
    )
}];

fn describe_operation(f: &str, value: &squall_history::Value) -> Option<String> {
    (f == "broadcast").then(|| format!("broadcast {}", format_truncated(value)))
}
