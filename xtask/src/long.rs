//! Raft under faults, for as long as one likes.

use std::thread;

use crate::measure::{Program, Scratch, command, example, squall};
use crate::{Error, tell};

/// A short and hard run: three nodes, two seconds of faults, then they heal.
const SOAK: &str = "test -w lin-kv --impl raft --node-count 3 --rate 100 --time-limit 2 \
    --nemesis partition,kill,pause,disk --nemesis-interval 0.5 --nil-read initial";

/// Runs so many seeds in the World. Says how many that were for each minute and core.
///
/// # Errors
/// If squall does not build or start.
pub fn soak(seeds: u64) -> Result<bool, Error> {
    let (squall, scratch) = (squall()?, Scratch::new("soak")?);
    let range = format!("0..{seeds}");
    let program = Program::new(squall).args(SOAK.split_whitespace()).args(["--seeds", &range]);
    let ran = program.args(["--store"]).args([scratch.path()]).run()?;
    tell(ran.stdout.trim_end());
    tell(ran.stderr.trim_end());
    let cores = thread::available_parallelism().map_or(1, usize::from);
    let minutes = ran.wall.as_secs_f64() / 60.0;
    #[allow(clippy::cast_precision_loss, reason = "no count of seeds is that large")]
    let pace = seeds as f64 / minutes / cores as f64;
    tell(&format!("{seeds} seeds in {minutes:.1} min on {cores} cores: {pace:.0}/min/core"));
    let ran_alone = Program::new(example("squall-workbench", "pace")?).run_well()?;
    let said = ran_alone.json_lines()?.pop().unwrap_or_default();
    let (with, without) = (&said["with"], &said["without"]);
    tell(&format!("alone on one core: {with}/min, {without} without comparing what members claim"));
    Ok(ran.code == Some(0))
}

/// Runs every embedded node under every fault that it has to bear, and under three at a time.
///
/// # Errors
/// If the example does not build or start.
pub fn matrix(seeds: u64, mixed: u64) -> Result<bool, Error> {
    shown("matrix", &[seeds, mixed])
}

/// Sweeps embedded nodes without each of their rules in turn, for so many seconds each, and makes
/// the first broken plan smaller.
///
/// # Errors
/// If the example does not build or start.
pub fn bugs(seconds: u64) -> Result<bool, Error> {
    shown("bugs", &[seconds])
}

/// Runs an example of the workbench, which says itself what it finds. Whether it is content.
fn shown(name: &str, args: &[u64]) -> Result<bool, Error> {
    let mut command = command(example("squall-workbench", name)?);
    let status = command.args(args.iter().map(u64::to_string)).status();
    Ok(status.map_err(|error| Error::Io(name.into(), error))?.success())
}

/// Kills real members under load so many times, and lets so many of their syncs fail.
///
/// # Errors
/// If `cargo` can't be started.
pub fn rounds(count: u64) -> Result<bool, Error> {
    members(count, 1, "members::")
}

/// Lets so many faults of all kinds strike real members under load, and prints what became of it.
///
/// # Errors
/// If `cargo` can't be started.
pub fn faults(count: u64, seed: u64) -> Result<bool, Error> {
    members(count, seed, "faults::members_under_any_faults")
}

/// Runs tests of real members with so many rounds.
///
/// # Errors
/// If `cargo` can't be started.
pub fn members(count: u64, seed: u64, tests: &str) -> Result<bool, Error> {
    let mut cargo = command("cargo");
    cargo.env("ROUNDS", count.to_string()).env("SEED", seed.to_string());
    cargo.args(["test", "--release", "--locked", "--package=squall", "--test=real"]);
    cargo.args(["--", "--nocapture", "--test-threads=1", tests]);
    let status = cargo.status().map_err(|error| Error::Io("cargo".into(), error))?;
    Ok(status.success())
}
