//! A replicated key-value store that behaves like a single server, with a Redis port on every
//! member.
//!
//! **Internal to squall.** Users start it with `squall run raft-kv`.
//!
//! Replication is handled by `squall-replica`. This crate adds the client messages, the state
//! machine and the network endpoints. The README lists the guarantees.

pub mod message;
pub mod operations;

pub mod state;
mod store;

#[cfg_attr(
    not(feature = "doors"),
    allow(dead_code, unused_imports, reason = "only a client port parses commands")
)]
mod commands;
mod slots;

#[cfg(feature = "doors")]
pub use cluster::DESCRIPTOR;
pub use slots::slot;

pub mod node;

#[cfg(feature = "doors")]
mod redis;
#[cfg(feature = "doors")]
pub mod script;

#[cfg(feature = "doors")]
pub mod cluster;
#[cfg(feature = "doors")]
pub mod http;
#[cfg(feature = "doors")]
pub mod server;

#[cfg(feature = "doors")]
pub mod client;

#[cfg(feature = "doors")]
pub mod backup;

#[cfg(feature = "doors")]
pub mod workload;
