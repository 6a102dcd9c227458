//! `lin-kv`: linearizable registers with read, write and compare-and-set.

pub mod abd;
pub mod abd_async;
pub(crate) mod client;
pub(crate) mod paxos;
mod pbft;
pub mod proxy;
pub mod raft;
mod registers;

use serde_json::{Value, json};
use squall_workload::manual::{self, ManualFunctions};
use squall_workload::{
    BuiltInNode, Descriptor, Request, Starter, async_launcher, built_in, handler_launcher, starters,
};

use squall_replica::groups::Level;

use crate::store;

/// The workload's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    manual: ManualFunctions::new(
        &[("read", &["key"]), ("write", &["key", "value"]), ("cas", &["key", "from", "to"])],
        build_request,
    ),
    starter: Some(Starter {
        does: "Stores a value for each key.",
        to_do: Some("store the values in the lin-kv service, or replicate them with Raft."),
        programs: STARTERS,
    }),
    checker: Some("register"),
    former_promises: &["every key behaves as one register: linearizable"],
    deduplicating: &["raft", "raft-kv", "store", "paxos", "pbft"],
    byzantine_tolerant: &["pbft"],
    table: "keys",
    has_random_turns: true,
    ..Descriptor::new(&client::LIN_KV, NODES)
};

pub(crate) const STARTERS: &[(&str, &str)] = starters!("py", "js", "go", "rs");

const NODES: &[BuiltInNode] = &[
    BuiltInNode {
        rules: proxy::RULES,
        ..built_in!(
            "lin-kv",
            "lin-kv",
            "forwards every request to the lin-kv service, or to the one given as an argument",
            |args| proxy::Proxy::new(args).map(handler_launcher)
        )
    },
    BuiltInNode {
        promises: RAFT_COMMITMENTS,
        ..built_in!(
            "lin-kv",
            "raft",
            "a replicated log (Raft); read, write and cas without a service",
            |args| raft::new(args).map(handler_launcher)
        )
    },
    BuiltInNode {
        promises: RAFT_COMMITMENTS,
        ..built_in!("lin-kv", "raft-kv", "the server that `squall run raft-kv` runs", |args| {
            store::node::launch_raft_kv(args)
        })
    },
    BuiltInNode {
        promises: RAFT_COMMITMENTS,
        ..built_in!(
            "lin-kv",
            "store",
            "keys sharded over several `raft` groups, as in `squall run store`",
            |args| store::node::launch(args, Level::Leader)
        )
    },
    BuiltInNode {
        functions: Some(&["read", "write"]),
        ..built_in!(
            "lin-kv",
            "abd",
            "a quorum register (Attiya, Bar-Noy, Dolev 1995) in handler style; read and write",
            |args| abd::Abd::new(args).map(handler_launcher)
        )
    },
    BuiltInNode {
        functions: Some(&["read", "write"]),
        ..built_in!("lin-kv", "abd-async", "the same quorum register in async style", |args| {
            abd_async::Abd::new(args).map(async_launcher)
        })
    },
    BuiltInNode {
        promises: &["promise", "accepted"],
        rules: paxos::RULES,
        ..built_in!(
            "lin-kv",
            "paxos",
            "a replicated log (Multi-Paxos) with a stable leader",
            |args| { paxos::MultiPaxos::new(args).map(handler_launcher) }
        )
    },
    BuiltInNode {
        promises: &["prepare", "commit", "view-change"],
        rules: pbft::RULES,
        ..built_in!(
            "lin-kv",
            "pbft",
            "a replicated log (PBFT) that tolerates Byzantine nodes",
            |args| { pbft::Pbft::new(args).map(handler_launcher) }
        )
    },
];

/// The messages by which a Raft member makes a commitment.
pub(crate) const RAFT_COMMITMENTS: &[&str] = &["vote-reply", "append-reply"];

/// Builds a request about one key.
pub(crate) fn build_request(f: &'static str, args: &[Value]) -> Request {
    let key = &args[0];
    match &args[1..] {
        [value] => {
            manual::build_request(f, &json!([key, value]), &[("key", key), ("value", value)])
        }
        [from, to] => manual::build_request(
            f,
            &json!([key, [from, to]]),
            &[("key", key), ("from", from), ("to", to)],
        ),
        _ => manual::build_request(f, &json!([key, null]), &[("key", key)]),
    }
}
