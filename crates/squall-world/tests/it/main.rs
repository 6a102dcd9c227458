//! Tests of the World in virtual time, with small clusters of [`stage::Keeper`]s and a scripted
//! client.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod stage;
mod transcript;

mod bounds;
mod read_latency;
mod clocks;
mod disks;
mod message_faults;
mod edits;
mod determinism;
mod faults;
mod findings;
mod golden;
mod lines;
mod restarts;
mod network;
mod pauses;
mod plans;
mod release;
mod scripts;
mod triggers;
