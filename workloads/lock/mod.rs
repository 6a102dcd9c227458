//! `lock`: a lock that one client holds at a time.

pub(crate) mod client;
pub mod node;

use squall_workload::manual::ManualFunctions;
use squall_workload::{
    BuiltInNode, Descriptor, Request, Starter, built_in, handler_launcher, starters,
};

/// The workload's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    manual: ManualFunctions::new(&[("lock", &[]), ("unlock", &[])], |f, _| {
        Request::without_fields(f)
    }),
    starter: Some(Starter {
        does: "Grants a lock to one client at a time.",
        to_do: Some("store the lock holder in the lin-kv service, and update it with cas."),
        programs: STARTERS,
    }),
    checker: Some("owner-mutex"),
    former_promises: &[
        "the lock is held by one client at a time, who gives it back",
        "one client at a time holds the lock, and only the holder releases it",
    ],
    wording: describe_operation,
    ..Descriptor::new(&client::LOCK, NODES)
};

pub(crate) const STARTERS: &[(&str, &str)] = starters!("py", "js", "go", "rs");

const NODES: &[BuiltInNode] = &[BuiltInNode {
    rules: node::RULES,
    ..built_in!("lock", "lock", "stores the lock holder in the lin-kv service", |args| {
        node::Lock::new(args).map(handler_launcher)
    })
}];

fn describe_operation(f: &str, _: &squall_history::Value) -> Option<String> {
    matches!(f, "acquire" | "release").then(|| format!("{f}d the lock"))
}
