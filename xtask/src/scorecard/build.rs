//! Measures build and test times in a clean clone.

use std::thread;

use super::{Effort, Figure};
use crate::measure::{Program, ScratchDir};
use crate::{Error, root};

/// Times `cargo build --release` in a clean clone, excluding downloads.
pub(super) fn cold_release_build_time(_effort: Effort) -> Result<Figure, Error> {
    time_cold_cargo(&["build", "--release", "--locked"])
}

/// Times `cargo test --workspace` in a clean clone, excluding downloads.
pub(super) fn cold_test_time(_effort: Effort) -> Result<Figure, Error> {
    time_cold_cargo(&["test", "--workspace", "--locked"])
}

/// Times a `cargo` command with an empty target directory, in minutes.
fn time_cold_cargo(arguments: &[&str]) -> Result<Figure, Error> {
    let scratch = ScratchDir::new(arguments[0])?;
    let (clone, target) = (scratch.path().join("clone"), scratch.path().join("target"));
    let from_here = [root().as_os_str(), clone.as_os_str()].map(ToOwned::to_owned);
    Program::new("git").args(["clone", "--quiet"]).args(from_here).run_checked()?;
    let cargo = || Program::new("cargo").current_dir(&clone).env("CARGO_TARGET_DIR", &target);
    cargo().args(["fetch", "--locked"]).run_checked()?;
    let ran = cargo().args(arguments).run_checked()?;
    let cores = thread::available_parallelism().map_or(1, usize::from);
    let note = format!("`cargo {}`, {cores} cores, crates already downloaded", arguments.join(" "));
    Ok(Figure { value: ran.wall.as_secs_f64() / 60.0, note })
}
