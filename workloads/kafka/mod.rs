//! `kafka`: append-only logs with committed consumer offsets.

pub(crate) mod client;
pub mod naive;
pub mod node;

use serde_json::{Value, json};
use squall_workload::manual::{self, Manual, text};
use squall_workload::{Descriptor, Embedded, Request, Starter, built_in, plain, starters, tasks};

/// The workload's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    manual: Manual::new(&[("send", &["key", "message"])], request),
    starter: Some(Starter {
        does: "Stores a message log and a committed offset for each key.",
        to_do: Some("assign each key to one node, and forward requests to that node."),
        programs: STARTERS,
    }),
    checker: Some("kafka"),
    former_promises: &["what is sent to a log is polled, once and in its order"],
    has_log_plots: true,
    ..Descriptor::new(&client::KAFKA, NODES)
};

pub(crate) const STARTERS: &[(&str, &str)] = starters!("py", "js", "go", "rs");

const NODES: &[Embedded] = &[
    Embedded {
        rules: node::RULES,
        ..built_in!(
            "kafka",
            "kafka",
            "every key has one owner, which alone writes its log",
            |args| node::Kafka::new(args).map(plain)
        )
    },
    built_in!(
        "kafka",
        "kafka-naive",
        "stores logs and offsets in the lin-kv service, using compare-and-set",
        |args| naive::KafkaNaive::new(args).map(tasks)
    ),
];

fn request(f: &'static str, args: &[Value]) -> Request {
    // Log keys are strings.
    let (key, message) = (json!(text(&args[0])), &args[1]);
    manual::request(f, &json!([["send", key, message]]), &[("key", &key), ("msg", message)])
}
