//! Tests of `raft-kv` that need no sockets.

mod collections;
mod door;
mod keys;
mod member;
mod scripts;
mod store;

#[allow(dead_code, reason = "the tests need less than the load")]
#[path = "../../src/cluster/load/judge.rs"]
mod judge;
#[path = "../../src/cluster/load/schedule.rs"]
mod schedule;
