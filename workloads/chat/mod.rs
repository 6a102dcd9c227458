//! `chat`: rooms whose messages everyone sees in the same order.

pub(crate) mod client;
pub mod node;

use serde_json::{Value, json};
use squall_workload::manual::{ManualFunctions, arg_to_string};
use squall_workload::{BuiltInNode, Descriptor, Request, Starter, built_in, starters};

use crate::lin_kv::RAFT_COMMITMENTS;

/// The workload's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    manual: ManualFunctions::new(
        &[("say", &["room", "text"]), ("history", &["room"])],
        build_request,
    ),
    starter: Some(Starter {
        does: "Stores and numbers the messages in each chat room.",
        to_do: Some("store all messages in the lin-kv service, or order them with Raft."),
        programs: STARTERS,
    }),
    checker: Some("chat"),
    former_promises: &[
        "everybody sees the same messages in the same order, without a gap or a repeat",
    ],
    deduplicating: &["chat"],
    ..Descriptor::new(&client::CHAT, NODES)
};

pub(crate) const STARTERS: &[(&str, &str)] = starters!("py", "js", "go", "rs");

const NODES: &[BuiltInNode] = &[BuiltInNode {
    promises: RAFT_COMMITMENTS,
    rules: node::RULES,
    ..built_in!("chat", "chat", "the replicated chat behind `squall run chat`", |args| {
        node::launch(args)
    })
}];

fn build_request(_: &'static str, args: &[Value]) -> Request {
    let room = arg_to_string(&args[0]);
    match args.get(1) {
        Some(message) => client::post_request(&room, "you", &json!(arg_to_string(message)), ""),
        None => client::history_request(&room, 0),
    }
}
