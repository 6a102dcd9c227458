//! `kafka`: append-only logs with committed consumer offsets.

pub(crate) mod client;
pub mod naive;
pub mod node;

use serde_json::{Value, json};
use squall_workload::manual::{self, ManualFunctions, arg_to_string};
use squall_workload::{
    BuiltInNode, Descriptor, Request, Starter, async_launcher, built_in, handler_launcher, starters,
};

/// The workload's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    manual: ManualFunctions::new(&[("send", &["key", "message"])], build_request),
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

const NODES: &[BuiltInNode] = &[
    BuiltInNode {
        rules: node::RULES,
        ..built_in!(
            "kafka",
            "kafka",
            "every key has one owner, which alone writes its log",
            |args| node::Kafka::new(args).map(handler_launcher)
        )
    },
    built_in!(
        "kafka",
        "kafka-naive",
        "stores logs and offsets in the lin-kv service, using compare-and-set",
        |args| naive::KafkaNaive::new(args).map(async_launcher)
    ),
];

fn build_request(f: &'static str, args: &[Value]) -> Request {
    // Log keys are strings.
    let (key, message) = (json!(arg_to_string(&args[0])), &args[1]);
    manual::build_request(f, &json!([["send", key, message]]), &[("key", &key), ("msg", message)])
}
