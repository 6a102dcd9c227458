//! `presence`: every node reports which users are online.

pub(crate) mod client;
pub mod node;

use serde_json::Value;
use squall_workload::manual::{Manual, text};
use squall_workload::wording::{field, list};
use squall_workload::{Descriptor, Embedded, Request, Starter, built_in, plain, starters};

/// The workload's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    manual: Manual::new(&[("alive", &["user"]), ("online", &[])], request),
    starter: Some(Starter {
        does: "Reports who has been online in the last few seconds.",
        to_do: Some("count the heartbeats, and send the counts to the other nodes."),
        programs: STARTERS,
    }),
    checker: Some("presence"),
    former_promises: &[
        "who says to be there is shown everywhere, and who has been silent for long is not",
    ],
    wording,
    ..Descriptor::new(&client::PRESENCE, NODES)
};

pub(crate) const STARTERS: &[(&str, &str)] = starters!("py", "js", "go", "rs");

const NODES: &[Embedded] = &[Embedded {
    rules: node::RULES,
    ..built_in!("presence", "presence", "nodes gossip a heartbeat counter for each user", |args| {
        node::Presence::new(args).map(plain)
    })
}];

fn request(_: &'static str, args: &[Value]) -> Request {
    args.first().map_or_else(client::online, |user| client::alive(&text(user)))
}

fn wording(f: &str, value: &squall_history::Value) -> Option<String> {
    Some(match f {
        "alive" => format!("reported that {} is online", field(value, "user")?),
        "online" => match value.as_list()? {
            [] => "saw nobody online".to_owned(),
            users => format!("saw {}", list(users)),
        },
        _ => return None,
    })
}
