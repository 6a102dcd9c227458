//! Tests values, readers and writers: output must round-trip, and no input may cause a panic.

mod clojure;
mod damaged;
mod detect;
mod formats;
mod large_inputs;
mod merged;
mod operations;
mod jepsen_logs;
mod encodings;
mod lenient_parsing;
mod values;
