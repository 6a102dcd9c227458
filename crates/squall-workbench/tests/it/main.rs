//! End-to-end tests of the workbench in virtual time: built-in nodes under faults, clients against
//! misbehaving nodes, plans, and the run directory.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]
#![allow(clippy::print_stdout, reason = "sweeps print their counts")]

mod fixture;
mod scripted_node;

mod advice;
mod asserts;
mod broadcast_targets;
mod bug_detection;
mod clients;
mod command_hunts;
mod compatibility;
mod custom_workload;
mod design_problems;
mod determinism;
mod diagrams;
mod faults;
mod faulty_nodes;
mod interactive;
mod interrupted;
mod keys;
mod large_states;
mod leaders;
mod maelstrom_fixes;
mod minimization;
mod observations;
mod plans;
mod pool;
mod recovery;
mod replies;
mod requests;
mod restarts;
mod runtime_parity;
mod schedule;
mod server_hunts;
mod services;
mod slots;
mod store;
mod sweeps;
mod topology;
mod trial;
mod witnesses;
mod wording;
