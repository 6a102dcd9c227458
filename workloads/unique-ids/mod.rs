//! `unique-ids`: nodes generate ids that are unique across the cluster.

pub(crate) mod client;
pub mod node;
pub mod tso;

use squall_workload::manual::ManualFunctions;
use squall_workload::wording::format_truncated;
use squall_workload::{
    BuiltInNode, Descriptor, Request, Starter, built_in, handler_launcher, starters,
};

/// The workload's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    manual: ManualFunctions::new(&[("generate", &[])], |f, _| Request::without_fields(f)),
    starter: Some(Starter {
        does: "Generates unique ids.",
        to_do: Some("each node counts 1, 2, 3, …; generate ids that are unique across nodes."),
        programs: STARTERS,
    }),
    checker: Some("unique-ids"),
    former_promises: &["no id is given out twice"],
    wording: describe_operation,
    independent: &["unique-ids"],
    ..Descriptor::new(&client::UNIQUE_IDS, NODES)
};

pub(crate) const STARTERS: &[(&str, &str)] = starters!("py", "js", "go", "rs");

const NODES: &[BuiltInNode] = &[
    BuiltInNode {
        rules: node::RULES,
        ..built_in!(
            "unique-ids",
            "unique-ids",
            "builds ids from the node name, incarnation and a counter",
            |args| node::UniqueIds::new(args).map(handler_launcher)
        )
    },
    built_in!("unique-ids", "tso", "gets its ids from the lin-tso service", |args| {
        let node = tso::Tso::new(args)?;
        Ok(handler_launcher(node))
    }),
];

fn describe_operation(f: &str, value: &squall_history::Value) -> Option<String> {
    (f == "generate").then(|| format!("got the ID {}", format_truncated(value)))
}
