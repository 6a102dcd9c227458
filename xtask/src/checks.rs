//! `verify` and `fix`.

use std::time::Instant;

use crate::measure::command;
use crate::{Error, tell};

/// One command of a check.
#[derive(Debug)]
struct Step {
    name: &'static str,
    arguments: &'static [&'static str],
    environment: &'static [(&'static str, &'static str)],
}

/// The whole check, cheapest first. `--locked`, since a check never writes.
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

/// What a program can mend.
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

/// The tests that compare checkers with brute force, on many more histories. Each seed stands for
/// the same history everywhere.
const ORACLES: &[Step] = &[
    Step {
        name: "registers and queues, 10,000,000 histories each, and all small ones",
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
        name: "all others, 1,000,000 histories each",
        arguments: &[
            "test",
            "--release",
            "--package=squall-check",
            "--test=it",
            "--",
            "--skip=objects::queues",
            "linear::agrees",
            "special::registers_with",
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
/// If `cargo` can't be started.
pub fn oracles() -> Result<bool, Error> {
    run(ORACLES)
}

/// Formatting, lints, documentation, tests. The first that fails ends it.
///
/// # Errors
/// If `cargo` can't be started.
pub fn verify() -> Result<bool, Error> {
    run(VERIFY)
}

/// Applies what lints suggest, then formats.
///
/// # Errors
/// If `cargo` can't be started.
pub fn fix() -> Result<bool, Error> {
    run(FIX)
}

fn run(steps: &[Step]) -> Result<bool, Error> {
    for Step { name, arguments, environment } in steps {
        let started = Instant::now();
        tell(&format!("{name}: cargo {}", arguments.join(" ")));
        let mut cargo = command("cargo");
        cargo.args(*arguments).envs(environment.iter().copied());
        let status = cargo.status().map_err(|error| Error::Io("cargo".into(), error))?;
        let seconds = started.elapsed().as_secs_f64();
        if !status.success() {
            tell(&format!("{name}: failed after {seconds:.1} s"));
            return Ok(false);
        }
        tell(&format!("{name}: passed in {seconds:.1} s"));
    }
    Ok(true)
}
