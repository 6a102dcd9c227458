//! `chat`: rooms whose messages everyone sees in the same order.

pub(crate) mod client;
pub mod node;

use serde_json::{Value, json};
use squall_workload::manual::{Manual, text};
use squall_workload::{Descriptor, Embedded, Request, Starter, built_in, starters};

use crate::lin_kv::RAFT_PROMISES;

/// The workload's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    manual: Manual::new(&[("say", &["room", "text"]), ("history", &["room"])], request),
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

const NODES: &[Embedded] = &[Embedded {
    promises: RAFT_PROMISES,
    rules: node::RULES,
    ..built_in!("chat", "chat", "the replicated chat behind `squall run chat`", |args| {
        node::launch(args)
    })
}];

fn request(_: &'static str, args: &[Value]) -> Request {
    let room = text(&args[0]);
    match args.get(1) {
        Some(message) => client::say(&room, "you", &json!(text(message)), ""),
        None => client::history(&room, 0),
    }
}
