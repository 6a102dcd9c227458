//! Tests of `raft-kv` that need no sockets.

mod collections;
mod downtime;
mod fast_paths;
mod keys;
mod member;
mod protocol;
mod scripts;
mod store;

#[allow(dead_code, reason = "the tests need less than the load")]
#[path = "../../src/cluster/load/checker.rs"]
mod checker;
#[path = "../../src/cluster/load/schedule.rs"]
mod schedule;
