//! squall's own systems, through the interfaces that their users have.

pub(crate) mod node;

use squall_config::Entry;

use crate::redis::{self, Mode};
use crate::{Client, configure_mapping};

pub(crate) static QUEUE: Client = Client {
    name: "queue",
    port: 3000,
    workloads: &["queue"],
    options: &[],
    configure: |_| {
        configure_mapping(&Entry::from_toml(include_str!("queue.toml"))?, None, "queue", &[])
    },
};

pub(crate) static CHAT: Client = Client {
    name: "chat",
    port: 8081,
    workloads: &["chat"],
    options: &[],
    configure: |_| {
        configure_mapping(&Entry::from_toml(include_str!("chat.toml"))?, None, "chat", &[])
    },
};

pub(crate) static RAFT_KV: Client = Client {
    name: "raft-kv",
    port: 7001,
    workloads: &["lin-kv", "store", "g-set", "pn-counter", "g-counter"],
    options: &["password"],
    configure: |options| redis::configure(options, Mode::Squall),
};

pub(crate) static STORE: Client = Client {
    name: "store",
    port: 7101,
    workloads: &["store", "lin-kv", "g-set", "pn-counter", "g-counter"],
    ..RAFT_KV
};
