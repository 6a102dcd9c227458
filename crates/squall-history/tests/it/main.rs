//! Tests values, readers and writers: output must round-trip, and no input may cause a panic.

mod clojure;
mod corruption;
mod detect;
mod encodings;
mod formats;
mod jepsen_logs;
mod large_inputs;
mod lenient_parsing;
mod merge;
mod observations;
mod operations;
mod values;

#[allow(dead_code, unreachable_pub, reason = "the tests need less than the crate")]
#[path = "../../src/number.rs"]
mod number;
