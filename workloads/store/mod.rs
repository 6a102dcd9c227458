//! `store`: a key-value store with a choice of consistency levels.

pub(crate) mod client;
mod dialect;
pub(crate) mod node;
mod rules;
mod single;

use squall_workload::manual::Manual;
use squall_workload::wording::key_name;
use squall_workload::{Consistency, Descriptor, Embedded, Starter, built_in, plain, starters};

use squall_replica::groups::Level;

use crate::lin_kv::{RAFT_PROMISES, request};

/// The workload's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    manual: Manual::new(
        &[("read", &["key"]), ("write", &["key", "value"]), ("delete", &["key"])],
        request,
    ),
    starter: Some(Starter {
        does: "Stores a value for each key until the key is deleted.",
        to_do: Some("give each write a version, send it to a majority, and read from a majority."),
        programs: STARTERS,
    }),
    checker: Some("store"),
    former_promises: &["every key is as consistent as promised"],
    wording,
    deduplicating: &["leader", "stale", "async"],
    consistency: Consistency::Keys,
    table: "keys",
    ..Descriptor::new(&client::STORE, NODES)
};

pub(crate) const STARTERS: &[(&str, &str)] = starters!("py", "js", "go", "rs");

const NODES: &[Embedded] = &[
    Embedded {
        promises: RAFT_PROMISES,
        rules: rules::OF_LEADER,
        ..built_in!(
            "store",
            "leader",
            "the store behind `squall run store`: a leader and a majority serve each key",
            |args| node::launch(args, Level::Leader)
        )
    },
    Embedded {
        promises: RAFT_PROMISES,
        model: Some("durable"),
        ..built_in!(
            "store",
            "stale",
            "the store, but any node serves reads from its own replica",
            |args| node::launch(args, Level::Stale)
        )
    },
    Embedded {
        promises: RAFT_PROMISES,
        model: Some("eventual"),
        ..built_in!(
            "store",
            "async",
            "the store, but the leader acknowledges writes before replicating them",
            |args| node::launch(args, Level::Async)
        )
    },
    Embedded {
        promises: RAFT_PROMISES,
        rules: rules::OF_R2W2,
        ..built_in!(
            "store",
            "r2w2",
            "the store without a leader: reads and writes each use two of three replicas",
            |args| node::launch(args, node::R2W2)
        )
    },
    Embedded {
        promises: RAFT_PROMISES,
        model: Some("durable"),
        rules: rules::OF_R1W1,
        ..built_in!(
            "store",
            "r1w1",
            "the store with quorums of one replica: both sides of a partition respond",
            |args| node::launch(args, node::R1W1)
        )
    },
    Embedded {
        rules: single::RULES,
        ..built_in!(
            "store",
            "single",
            "the first node stores all keys, with a write-ahead log",
            |args| single::Single::new(args).map(plain)
        )
    },
];

fn wording(f: &str, value: &squall_history::Value) -> Option<String> {
    let (key, _) = value.as_pair().filter(|_| f == "delete")?;
    Some(format!("deleted {}", key_name(key)))
}
