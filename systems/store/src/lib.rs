//! Keys and values spread over groups of members, which clients use as a Redis cluster.
//!
//! The commands and the state are those of `squall-raft-kv`, and the groups those of
//! `squall-replica`. Here is what keys have to do with slots, and what clients are told of both.

mod keys;
mod scan;

mod node;

mod cluster;
mod door;

pub mod server;

pub use node::{Node, Spreading};
pub use squall_raft_kv::slot;
