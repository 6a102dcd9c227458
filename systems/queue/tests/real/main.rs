//! Tests the queue with real sockets and files, and compares it with beanstalkd.

#![allow(clippy::print_stdout, reason = "members log to the captured output")]

mod beanstalkd;
mod connection;
mod differential;
mod member;
mod waiting;
