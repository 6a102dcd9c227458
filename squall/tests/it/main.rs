//! End-to-end tests of the binary in virtual time: usage errors, exit codes, saved runs and
//! reproducibility.

#![cfg(unix)]
#![allow(clippy::unwrap_used, reason = "a test ends where something is not as it set it up")]

#[allow(dead_code, reason = "the other binary of tests uses the rest")]
mod shell;

mod analyzed;
mod bad_files;
mod benches;
mod checks;
mod demos;
mod documents;
mod explained;
mod go_histories;
mod junit;
mod keeping;
mod lessons;
mod needed;
mod plays;
mod replays;
mod rules;
mod starting;
mod stories;
mod sweeps;
mod unclear;
mod upstream;
mod usage;
mod verdicts;
