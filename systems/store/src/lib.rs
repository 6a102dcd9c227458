//! A key-value store that is sharded over groups of members and served as a Redis cluster.
//!
//! **Internal to squall.** Users start it with `squall run store`.
//!
//! The commands and state machine come from `squall-raft-kv`, and the groups from `squall-replica`.
//! This crate maps keys to slots and reports that mapping to clients.

mod keys;
mod scan;

mod node;

#[cfg(feature = "doors")]
mod cluster;
#[cfg(feature = "doors")]
mod descriptor;
#[cfg(feature = "doors")]
mod protocol;

#[cfg(feature = "doors")]
pub mod server;

#[cfg(feature = "doors")]
pub use descriptor::DESCRIPTOR;
pub use node::{Node, ShardRouter, launcher};
pub use squall_raft_kv::slot;
