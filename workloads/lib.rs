//! The workloads. Each directory holds one: its descriptor (`mod.rs`), clients (`client.rs`),
//! built-in nodes and starters. To add a workload, declare its module and list its descriptor here.
//!
//! **Internal to squall.** See `contributing/add-a-workload.md`.
//!
//! The design problems are workloads without built-in nodes. Each has a generator that both its
//! checker and its fixture (`squall learn fixture`) use, so the learner's service is never the
//! source of truth.

pub mod balance;
pub mod bank;
pub mod broadcast;
pub mod chat;
pub mod clocks;
pub mod consensus;
pub mod crawl;
pub mod echo;
pub mod election;
pub mod files;
#[path = "g-counter/mod.rs"]
pub mod g_counter;
#[path = "g-set/mod.rs"]
pub mod g_set;
pub mod kafka;
mod key_values;
#[path = "lin-kv/mod.rs"]
pub mod lin_kv;
pub mod lock;
pub mod logs;
pub mod maelstrom;
pub mod mapreduce;
pub mod membership;
pub mod operations;
pub mod placement;
#[path = "pn-counter/mod.rs"]
pub mod pn_counter;
pub mod presence;
mod preview;
pub mod profiles;
pub mod queue;
#[path = "reliable-broadcast/mod.rs"]
pub mod reliable_broadcast;
pub mod rpc;
pub mod search;
pub mod store;
pub mod stream;
#[path = "txn-list-append/mod.rs"]
pub mod txn_list_append;
#[path = "txn-rw-register/mod.rs"]
pub mod txn_rw_register;
#[path = "unique-ids/mod.rs"]
pub mod unique_ids;

use squall_workload::Descriptor;

/// All workloads, sorted by name.
pub const DESCRIPTORS: &[&Descriptor] = &[
    &balance::DESCRIPTOR,
    &broadcast::DESCRIPTOR,
    &chat::DESCRIPTOR,
    &clocks::DESCRIPTOR,
    &consensus::DESCRIPTOR,
    &echo::DESCRIPTOR,
    &election::DESCRIPTOR,
    &files::DESCRIPTOR,
    &g_counter::DESCRIPTOR,
    &g_set::DESCRIPTOR,
    &kafka::DESCRIPTOR,
    &lin_kv::DESCRIPTOR,
    &lock::DESCRIPTOR,
    &mapreduce::DESCRIPTOR,
    &membership::DESCRIPTOR,
    &placement::DESCRIPTOR,
    &pn_counter::DESCRIPTOR,
    &presence::DESCRIPTOR,
    &queue::DESCRIPTOR,
    &reliable_broadcast::DESCRIPTOR,
    &rpc::DESCRIPTOR,
    &store::DESCRIPTOR,
    &stream::DESCRIPTOR,
    &txn_list_append::DESCRIPTOR,
    &txn_rw_register::DESCRIPTOR,
    &unique_ids::DESCRIPTOR,
];

/// The workloads of the course's design problems. They have no built-in nodes, and test only real
/// servers.
pub const DESIGN_PROBLEMS: &[&Descriptor] =
    &[&crawl::DESCRIPTOR, &logs::DESCRIPTOR, &search::DESCRIPTOR];

/// The other workloads that test only real servers.
pub const FOR_SERVERS: &[&Descriptor] = &[&bank::DESCRIPTOR, &operations::DESCRIPTOR];
