//! Runs the benchmark in `simulators/`. It is a separate program because madsim needs a compiler
//! flag on all crates, and then replaces the clock of the whole process.

use std::process::{Command, ExitCode};

pub(crate) fn run() -> ExitCode {
    let mut cargo = Command::new("cargo");
    cargo.args(["run", "--release", "--quiet", "--locked"]);
    cargo.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/simulators"));
    // Either variable would override the flags in that directory's Cargo configuration.
    cargo.env_remove("RUSTFLAGS").env_remove("CARGO_ENCODED_RUSTFLAGS");
    let status = cargo.status().expect("cargo runs");
    if status.success() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
