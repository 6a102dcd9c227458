//! `presence`: every node reports which users are online.

pub(crate) mod client;
pub mod node;

use serde_json::Value;
use squall_workload::manual::{ManualFunctions, arg_to_string};
use squall_workload::wording::{format_field, format_list};
use squall_workload::{
    BuiltInNode, Descriptor, Request, Starter, built_in, handler_launcher, starters,
};

/// The workload's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    manual: ManualFunctions::new(&[("alive", &["user"]), ("online", &[])], build_request),
    starter: Some(Starter {
        does: "Reports who has been online in the last few seconds.",
        to_do: Some("count the heartbeats, and send the counts to the other nodes."),
        programs: STARTERS,
    }),
    checker: Some("presence"),
    former_promises: &[
        "who says to be there is shown everywhere, and who has been silent for long is not",
    ],
    wording: describe_operation,
    ..Descriptor::new(&client::PRESENCE, NODES)
};

pub(crate) const STARTERS: &[(&str, &str)] = starters!("py", "js", "go", "rs");

const NODES: &[BuiltInNode] = &[BuiltInNode {
    rules: node::RULES,
    ..built_in!("presence", "presence", "nodes gossip a heartbeat counter for each user", |args| {
        node::Presence::new(args).map(handler_launcher)
    })
}];

fn build_request(_: &'static str, args: &[Value]) -> Request {
    args.first().map_or_else(client::online_users_request, |user| {
        client::heartbeat_request(&arg_to_string(user))
    })
}

fn describe_operation(f: &str, value: &squall_history::Value) -> Option<String> {
    Some(match f {
        "alive" => format!("reported that {} is online", format_field(value, "user")?),
        "online" => match value.as_list()? {
            [] => "saw nobody online".to_owned(),
            users => format!("saw {}", format_list(users)),
        },
        _ => return None,
    })
}
