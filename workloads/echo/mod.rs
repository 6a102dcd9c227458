//! `echo`: each node returns the messages that it receives.

pub(crate) mod client;
pub mod node;

use squall_workload::manual::{ManualFunctions, single_arg_request};
use squall_workload::wording::format_truncated;
use squall_workload::{BuiltInNode, Descriptor, Starter, built_in, handler_launcher, starters};

/// The workload's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    manual: ManualFunctions::new(&[("echo", &["text"])], |f, args| {
        single_arg_request(f, "echo", args)
    }),
    starter: Some(Starter {
        does: "Echoes each message back to its sender.",
        to_do: None,
        programs: STARTERS,
    }),
    checker: Some("echo"),
    former_promises: &["every echo comes back as it was sent"],
    wording: describe_operation,
    independent: &["echo"],
    ..Descriptor::new(&client::ECHO, NODES)
};

pub(crate) const STARTERS: &[(&str, &str)] = starters!("py", "js", "go", "rs");

const NODES: &[BuiltInNode] = &[BuiltInNode {
    rules: node::RULES,
    ..built_in!("echo", "echo", "echoes every request", |args| node::Echo::new(args)
        .map(handler_launcher))
}];

fn describe_operation(f: &str, value: &squall_history::Value) -> Option<String> {
    (f == "echo").then(|| {
        format!("received the echo {}", format_truncated(value.get("echo").unwrap_or(value)))
    })
}
