//! End-to-end tests of the binary with real processes in real time. Timeouts are short, and every
//! wait polls a condition with a deadline.
//!
//! The nodes are Python programs from this repository. Without `python3`, their tests are skipped
//! with a notice.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a test ends where something is not as it set it up")]
#![allow(clippy::print_stdout, reason = "what is skipped is said")]

#[path = "../it/shell.rs"]
#[allow(dead_code, reason = "the other binary of tests uses the rest")]
mod shell;

mod no_library;
mod beginners;
mod certificates;
mod long_operations;
mod chat;
mod cluster;
mod doctor;
mod robustness;
mod extremes;
mod faults;
mod hostile;
mod http_requests;
mod keys_over_http;
mod leftovers;
mod lessons;
mod live;
mod runtimes;
mod members;
mod memory;
mod metrics;
mod mistakes;
mod pipelines;
mod plays;
mod queue;
mod queue_members;
mod doc_examples;
mod relocated;
mod running;
mod serving;
mod starters;
mod store;
mod injected_bugs;
mod timers;
mod traces;
mod virtual_time;
mod wire;
