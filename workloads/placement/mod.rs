//! `placement`: assigns keys to servers, and moves few when one is added.

pub(crate) mod client;
mod node;

use serde_json::Value;
use squall_workload::manual::{ManualFunctions, arg_to_string};
use squall_workload::wording::format_field;
use squall_workload::{
    BuiltInNode, Descriptor, Request, Starter, built_in, handler_launcher, starters,
};

/// The workload's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    manual: ManualFunctions::new(&[("place", &["key", "number"])], build_request),
    starter: Some(Starter {
        does: "Assigns keys to servers in round-robin order, and remembers the assignment.",
        to_do: Some("derive the server from a hash, so that all nodes choose the same one."),
        programs: STARTERS,
    }),
    checker: Some("placement"),
    former_promises: &[
        "each key has one place, servers get even shares, and few keys move to a new one",
    ],
    wording: describe_operation,
    independent: &["ring"],
    ..Descriptor::new(&client::PLACEMENT, NODES)
};

pub(crate) const STARTERS: &[(&str, &str)] = starters!("py", "js", "go", "rs");

const NODES: &[BuiltInNode] = &[BuiltInNode {
    rules: node::RULES,
    ..built_in!("placement", "ring", "consistent hashing, with 128 points per server", |args| {
        node::Ring::new(args).map(handler_launcher)
    })
}];

fn build_request(_: &'static str, args: &[Value]) -> Request {
    let servers = args[1].as_u64().and_then(|count| usize::try_from(count).ok());
    client::place_request(&arg_to_string(&args[0]), servers.unwrap_or(usize::MAX))
}

fn describe_operation(f: &str, value: &squall_history::Value) -> Option<String> {
    let (key, server) = (format_field(value, "key")?, format_field(value, "server")?);
    (f == "place").then(|| format!("learned that {key} is on {server}"))
}
