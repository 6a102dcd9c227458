//! `rpc`: the nodes are client stubs. They call servers with an old and a new schema, which speak
//! JSON-RPC over byte streams.

mod client;
mod frames;
mod node;
mod server;

use squall_workload::manual::ManualFunctions;
use squall_workload::wording::format_field;
use squall_workload::{BuiltInNode, Descriptor, built_in, handler_launcher};

/// The workload's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    servers: Some(server::SERVERS),
    manual: ManualFunctions::new(&[("lookup", &["number"])], |_, args| {
        client::lookup_request("s1", args[0].as_u64().unwrap_or(0))
    }),
    wording: |f, value| {
        let (id, name) = (format_field(value, "id")?, format_field(value, "name")?);
        (f == "lookup").then(|| format!("learned that user {id} is {name}"))
    },
    ..Descriptor::new(&client::RPC, NODES)
};

const NODES: &[BuiltInNode] = &[BuiltInNode {
    rules: node::RULES,
    ..built_in!(
        "rpc",
        "stub",
        "a JSON-RPC stub with length-prefixed frames, which falls back to the old schema",
        |args| node::ClientStub::new(args).map(handler_launcher)
    )
}];
