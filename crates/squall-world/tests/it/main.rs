//! Tests of the World in virtual time, with small clusters of [`fixture::TestNode`]s and a scripted
//! client.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod fixture;
mod transcript;

mod bounds;
mod clocks;
mod determinism;
mod disks;
mod edits;
mod faults;
mod findings;
mod golden;
mod message_faults;
mod network;
mod pauses;
mod plans;
mod read_latency;
mod release;
mod restarts;
mod scripts;
mod trace_format;
mod triggers;
