//! Long-running tests under faults, in the simulator and on real members.

use std::thread;

use crate::measure::{
    Program, ScratchDir, build_benchmark, build_release_binary, workspace_command,
};
use crate::{Error, print_progress};

/// A short, intense run: three nodes and two seconds of faults, followed by recovery.
const SOAK: &str = "test -w lin-kv --impl raft --node-count 3 --rate 100 --time-limit 2 \
    --nemesis partition,kill,pause,disk --nemesis-interval 0.5";

/// Simulates the given number of seeds and prints the rate in seeds per minute per core.
///
/// # Errors
/// Fails if squall cannot be built or started.
pub fn run_soak(seeds: u64) -> Result<bool, Error> {
    let (squall, scratch) = (build_release_binary()?, ScratchDir::new("soak")?);
    let range = format!("0..{seeds}");
    let program = Program::new(squall).args(SOAK.split_whitespace()).args(["--seeds", &range]);
    let ran = program.args(["--store"]).args([scratch.path()]).run()?;
    print_progress(ran.stdout.trim_end());
    print_progress(ran.stderr.trim_end());
    let cores = thread::available_parallelism().map_or(1, usize::from);
    let minutes = ran.wall.as_secs_f64() / 60.0;
    #[allow(clippy::cast_precision_loss, reason = "seed counts are small enough to be exact")]
    let pace = seeds as f64 / minutes / cores as f64;
    print_progress(&format!(
        "{seeds} seeds in {minutes:.1} min on {cores} cores: {pace:.0}/min/core"
    ));
    let ran_alone = Program::new(build_benchmark("pace")?).run_checked()?;
    let output = ran_alone.json_lines()?.pop().unwrap_or_default();
    let (with, without) = (&output["with"], &output["without"]);
    print_progress(&format!(
        "single core: {with}/min, or {without}/min without cross-checking the members"
    ));
    Ok(ran.code == Some(0))
}

/// Runs every built-in node under each fault that it must tolerate, and under three faults at once.
///
/// # Errors
/// Fails if the example cannot be built or started.
pub fn run_fault_matrix(seeds: u64, mixed: u64) -> Result<bool, Error> {
    run_example("matrix", &[seeds, mixed])
}

/// Disables each rule of the built-in nodes in turn, sweeps for up to `seconds`, and shrinks the
/// first failing plan.
///
/// # Errors
/// Fails if the example cannot be built or started.
pub fn hunt_planted_bugs(seconds: u64) -> Result<bool, Error> {
    run_example("bugs", &[seconds])
}

/// Runs a workbench example, which prints its own results, and returns whether it succeeded.
fn run_example(name: &str, args: &[u64]) -> Result<bool, Error> {
    let mut command = workspace_command(build_benchmark(name)?);
    let status = command.args(args.iter().map(u64::to_string)).status();
    Ok(status.map_err(|error| Error::Io(name.into(), error))?.success())
}

/// Kills real members under load `count` times, and injects the same number of sync failures.
///
/// # Errors
/// Fails if `cargo` cannot be started.
pub fn run_crash_rounds(count: u64) -> Result<bool, Error> {
    run_member_tests(count, 1, "members::")
}

/// Injects `count` faults of all kinds into real members under load, and prints the results.
///
/// # Errors
/// Fails if `cargo` cannot be started.
pub fn run_fault_injection(count: u64, seed: u64) -> Result<bool, Error> {
    run_member_tests(count, seed, "faults::members_under_any_faults")
}

/// Runs the real-member tests that match `tests`, for `count` rounds.
///
/// # Errors
/// Fails if `cargo` cannot be started.
pub fn run_member_tests(count: u64, seed: u64, tests: &str) -> Result<bool, Error> {
    let mut cargo = workspace_command("cargo");
    cargo.env("ROUNDS", count.to_string()).env("SEED", seed.to_string());
    cargo.args(["test", "--release", "--locked", "--package=squall", "--test=real"]);
    cargo.args(["--", "--include-ignored", "--nocapture", "--test-threads=1", tests]);
    let status = cargo.status().map_err(|error| Error::Io("cargo".into(), error))?;
    Ok(status.success())
}

/// Runs `cargo mutants` on the checkers, and returns whether the tests caught every mutant.
///
/// # Errors
/// Fails if `cargo` cannot be started.
pub fn run_mutants(args: &[String]) -> Result<bool, Error> {
    let mut cargo = workspace_command("cargo");
    cargo.args(["mutants", "--package", "squall-check"]).args(args);
    if !args.iter().any(|arg| arg == "--") {
        cargo.args(["--", "--", "--include-ignored", "--skip=real_histories"]);
    }
    let status = cargo.status();
    Ok(status.map_err(|error| Error::Io("cargo mutants".into(), error))?.success())
}
