//! Tests values, readers and writers: output must round-trip, and no input may cause a panic.

mod clojure;
mod damaged;
mod detect;
mod formats;
mod long;
mod merged;
mod operations;
mod printed;
mod saved;
mod strange;
mod values;
