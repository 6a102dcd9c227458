//! End-to-end tests of the binary in virtual time: usage errors, exit codes, saved runs and
//! reproducibility.

#![cfg(unix)]
#![allow(clippy::unwrap_used, reason = "a test ends where something is not as it set it up")]

#[allow(dead_code, reason = "the other binary of tests uses the rest")]
mod shell;

mod ambiguous_input;
mod analyze;
mod bad_files;
mod benches;
mod byzantine;
mod checks;
mod clean;
mod demos;
mod diagnoses;
mod documentation;
mod explanations;
mod first_steps;
mod go_histories;
mod help;
mod hunts;
mod junit;
mod lessons;
mod maelstrom_flags;
mod old_plans;
mod output_files;
mod plays;
mod replays;
mod reports;
mod rules;
mod runner_output;
mod runtime_versions;
mod saved_runs;
mod sessions;
mod shards;
mod shrinking;
mod stages;
mod starters;
mod sweeps;
mod usage;
mod verdicts;
