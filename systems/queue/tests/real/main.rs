//! Tests the queue with real sockets and files, and compares it with beanstalkd.

#![allow(clippy::print_stdout, reason = "what is skipped is said")]

#[path = "../../../../tests/skip.rs"]
mod skip;

mod beanstalkd;
mod connection;
mod differential;
mod member;
mod waiting;
