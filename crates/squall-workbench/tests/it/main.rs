//! End-to-end tests of the workbench in virtual time: built-in nodes under faults, clients against
//! misbehaving nodes, plans, and the run directory.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]
#![allow(clippy::print_stdout, reason = "sweeps print their counts")]

mod bench;
mod liar;

mod advice;
mod asserts;
mod broken;
mod by_hand;
mod careless;
mod clients;
mod compatible;
mod faults;
mod figures;
mod interrupted;
mod keys;
mod large_states;
mod leaders;
mod lives;
mod mends;
mod needed;
mod pictures;
mod plans;
mod recovery;
mod replies;
mod requests;
mod restarts;
mod schedule;
mod services;
mod slots;
mod store;
mod sweeps;
mod topology;
mod trial;
mod twice;
mod witnesses;
