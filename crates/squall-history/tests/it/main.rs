//! Tests values, readers and writers: output must round-trip, and no input may cause a panic.

mod clojure;
mod damaged;
mod detect;
mod encodings;
mod formats;
mod jepsen_logs;
mod large_inputs;
mod lenient_parsing;
mod merged;
mod operations;
mod values;
