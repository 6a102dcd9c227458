//! Tests of nodes that run as processes, with real pipes, signals and time, and short timeouts.

#![allow(clippy::unwrap_used, reason = "a test ends where something is not as it set it up")]
#![allow(clippy::print_stdout, reason = "a test that plays another role tells on its stdout")]

mod fixture;
mod process_table;
mod roles;

mod exits;
mod leftovers;
mod lifecycle;
mod memory;
mod pipes;
mod trace_format;
