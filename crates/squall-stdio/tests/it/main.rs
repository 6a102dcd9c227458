//! Tests of the stdio runtime, with in-memory pipes and a clock that the test controls.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod disk;
mod process_io;
mod protocol;
