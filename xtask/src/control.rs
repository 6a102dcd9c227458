//! The positive control: checks that squall finds rare bugs planted in a program that uses a
//! third-party library. If squall missed these, its passing verdicts would mean little.

use std::fs;
use std::path::PathBuf;
use std::thread;

use crate::measure::{Program, ScratchDir, build_release_binary};
use crate::{Error, print_progress, root};

/// The runs for the two planted bugs: one stale read in 10,000, and one lost broadcast value.
const RUNS: [&str; 2] = [
    "-w lin-kv --node-count 1 --rate 1000 --time-limit 60 --recovery 0",
    "-w broadcast --node-count 1 --rate 100 --time-limit 5 --recovery 1",
];
const SEEDS: usize = 10;
/// The minimum number of seeds that must find each bug.
const FOUND_MIN: usize = 9;
/// The number of concurrent runs. They run in real time and are mostly idle.
const CONCURRENT_RUNS: usize = 5;

/// Returns whether enough seeds found each bug.
///
/// # Errors
/// Fails if the control program or squall cannot be built or started.
pub fn run() -> Result<bool, Error> {
    let (squall, scratch) = (build_release_binary()?, ScratchDir::new("control")?);
    let program = build_control_program(&scratch)?;
    let mut is_good = true;
    for flags in RUNS {
        let test = |seed: usize| {
            let store = scratch.path().join(format!("store-{seed}"));
            let test = Program::new(&squall).args(["test"]).args(flags.split_whitespace());
            let test = test.args(["--seed", &seed.to_string(), "--bin"]).args([&program]);
            test.args(["--store"]).args([store]).run()
        };
        let mut found = 0;
        for first in (0..SEEDS).step_by(CONCURRENT_RUNS) {
            let ended: Result<Vec<_>, Error> = thread::scope(|scope| {
                let seeds = first..(first + CONCURRENT_RUNS).min(SEEDS);
                let runs: Vec<_> = seeds.map(|seed| scope.spawn(move || test(seed))).collect();
                runs.into_iter().map(|run| run.join().expect("test threads do not panic")).collect()
            });
            found += ended?.iter().filter(|ran| ran.code == Some(1)).count();
        }
        print_progress(&format!("{found} of {SEEDS} seeds found the bug: {flags}"));
        is_good &= found >= FOUND_MIN;
    }
    Ok(is_good)
}

/// Builds the control program outside this workspace, so that the workspace's settings do not apply
/// to it.
fn build_control_program(scratch: &ScratchDir) -> Result<PathBuf, Error> {
    let (from, to) = (root().join("tests/control"), scratch.path().join("program"));
    let failed = |error| Error::Io(to.display().to_string(), error);
    fs::create_dir_all(to.join("src")).map_err(failed)?;
    for file in ["Cargo.toml", "src/main.rs"] {
        fs::copy(from.join(file), to.join(file)).map_err(failed)?;
    }
    let target = to.join("target");
    let cargo = Program::new("cargo").args(["build", "--quiet", "--release"]).current_dir(&to);
    cargo.env("CARGO_TARGET_DIR", &target).run_checked()?;
    Ok(target.join("release/control"))
}
