//! The `verify`, `fix` and `oracles` commands.

use std::time::Instant;

use crate::measure::workspace_command;
use crate::{Error, print_progress};

/// One `cargo` invocation.
#[derive(Debug)]
struct Step {
    name: &'static str,
    arguments: &'static [&'static str],
    environment: &'static [(&'static str, &'static str)],
}

/// The steps of `verify`, cheapest first. They use `--locked` so that `Cargo.lock` is never
/// modified.
const VERIFY: &[Step] = &[
    Step { name: "formatting", arguments: &["fmt", "--all", "--check"], environment: &[] },
    Step {
        name: "lints",
        arguments: &[
            "clippy",
            "--workspace",
            "--all-targets",
            "--locked",
            "--quiet",
            "--",
            "-D",
            "warnings",
        ],
        environment: &[],
    },
    Step {
        name: "documentation",
        arguments: &["doc", "--no-deps", "--workspace", "--locked", "--quiet"],
        environment: &[("RUSTDOCFLAGS", "-D warnings")],
    },
    Step { name: "tests", arguments: &["test", "--workspace", "--locked"], environment: &[] },
];

/// The steps of `fix`, which apply automatic fixes.
const FIX: &[Step] = &[
    Step {
        name: "lints",
        arguments: &[
            "clippy",
            "--workspace",
            "--all-targets",
            "--fix",
            "--allow-dirty",
            "--allow-staged",
        ],
        environment: &[],
    },
    Step { name: "formatting", arguments: &["fmt", "--all"], environment: &[] },
];

/// The tests that compare the checkers with brute force, run on many more histories than usual. A
/// given seed generates the same history on every machine.
const ORACLES: &[Step] = &[
    Step {
        name: "registers and queues: all small histories and 10,000,000 random ones each",
        arguments: &[
            "test",
            "--release",
            "--package=squall-check",
            "--test=it",
            "--",
            "every::",
            "linear::two_registers",
            "objects::queues",
        ],
        environment: &[("SQUALL_ORACLE_HISTORIES", "10000000")],
    },
    Step {
        name: "all other checkers: 1,000,000 histories each",
        arguments: &[
            "test",
            "--release",
            "--package=squall-check",
            "--test=it",
            "--",
            "--skip=objects::queues",
            "linear::agrees",
            "fast_paths::registers_with",
            "objects::",
            "isolation::classes_are",
            "registers::anomalies_are",
            "registers::snapshot",
            "kafka::every_class",
            "sets::agrees",
            "counters::counters_are",
            "locks::locks_agree",
            "sessions::",
            "rules::",
        ],
        environment: &[("SQUALL_ORACLE_HISTORIES", "1000000")],
    },
];

/// Compares the checkers with brute force on millions of histories, which takes half an hour.
///
/// # Errors
/// Fails if `cargo` cannot be started.
pub fn run_oracles() -> Result<bool, Error> {
    run(ORACLES)
}

/// Checks formatting, lints, documentation and tests, stopping at the first failure.
///
/// # Errors
/// Fails if `cargo` cannot be started.
pub fn verify() -> Result<bool, Error> {
    run(VERIFY)
}

/// Applies Clippy's suggestions, then formats the code.
///
/// # Errors
/// Fails if `cargo` cannot be started.
pub fn fix() -> Result<bool, Error> {
    run(FIX)
}

fn run(steps: &[Step]) -> Result<bool, Error> {
    for Step { name, arguments, environment } in steps {
        let started = Instant::now();
        print_progress(&format!("{name}: cargo {}", arguments.join(" ")));
        let mut cargo = workspace_command("cargo");
        cargo.args(*arguments).envs(environment.iter().copied());
        let status = cargo.status().map_err(|error| Error::Io("cargo".into(), error))?;
        let seconds = started.elapsed().as_secs_f64();
        if !status.success() {
            print_progress(&format!("{name}: failed after {seconds:.1} s"));
            return Ok(false);
        }
        print_progress(&format!("{name}: passed in {seconds:.1} s"));
    }
    Ok(true)
}
