//! `reliable-broadcast`: all honest nodes deliver the same messages, even from a Byzantine sender.

mod check;
mod client;
mod node;

use serde_json::json;
use squall_workload::manual::ManualFunctions;
use squall_workload::{BuiltInNode, Descriptor, Request, built_in, handler_launcher};

/// The workload's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    manual: ManualFunctions::new(
        &[("send", &["number", "value"]), ("delivered", &[])],
        |f, args| match args {
            [seq, value] => Request::from_map(f, &json!({ "seq": seq, "value": value })),
            _ => Request::without_fields(f),
        },
    ),
    ..Descriptor::new(&client::RELIABLE_BROADCAST, NODES)
};

const NODES: &[BuiltInNode] = &[BuiltInNode {
    promises: &["echo", "ready"],
    rules: node::RULES,
    ..built_in!(
        "reliable-broadcast",
        "bracha",
        "Bracha's broadcast, which tolerates f Byzantine nodes out of 3f + 1",
        |args| node::Bracha::new(args).map(handler_launcher)
    )
}];
