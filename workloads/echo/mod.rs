//! `echo`: each node returns the messages that it receives.

pub(crate) mod client;
pub mod node;

use squall_workload::manual::{Manual, single};
use squall_workload::wording::short;
use squall_workload::{Descriptor, Embedded, Starter, built_in, plain, starters};

/// The workload's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    manual: Manual::new(&[("echo", &["text"])], |f, args| single(f, "echo", args)),
    starter: Some(Starter {
        does: "Echoes each message back to its sender.",
        to_do: None,
        programs: STARTERS,
    }),
    checker: Some("echo"),
    former_promises: &["every echo comes back as it was sent"],
    wording,
    independent: &["echo"],
    ..Descriptor::new(&client::ECHO, NODES)
};

pub(crate) const STARTERS: &[(&str, &str)] = starters!("py", "js", "go", "rs");

const NODES: &[Embedded] = &[Embedded {
    rules: node::RULES,
    ..built_in!("echo", "echo", "echoes every request", |args| node::Echo::new(args).map(plain))
}];

fn wording(f: &str, value: &squall_history::Value) -> Option<String> {
    (f == "echo")
        .then(|| format!("received the echo {}", short(value.get("echo").unwrap_or(value))))
}
