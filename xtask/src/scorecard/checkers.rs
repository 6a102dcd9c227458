//! The checkers' time and memory on long histories, using the `cost` benchmark.

use std::path::Path;

use super::topics::{Topic, row};
use super::{Figure, Target};
use crate::Error;
use crate::measure::{Program, build_benchmark};

pub(super) const TOPIC: Topic = Topic {
    name: "check",
    title: "Checker speed",
    method: "The time to check a generated history that is already in memory, as the best of 3 \
             runs. The registers are checked for linearizability, and have 30 clients.",
    rows: &[
        row("1 M operations on 1,000 registers", Target::less_than(0.5, "s"), |_| {
            check_time("registers-1000-keys", "held")
        })
        .with_quick_budget(10),
        row(
            "1 M operations on one register: explain a violation",
            Target::less_than(1.0, "s"),
            |_| check_time("register-unique-values-broken", "broken"),
        ),
        row(
            "100,000 operations with compare-and-set on one register",
            Target::less_than(4.0, "s"),
            |_| check_time("register-cas-30-clients", "held"),
        ),
        row(
            "1 M list-append transactions, strict serializability",
            Target::less_than(3.0, "s"),
            |_| check_time("list-append", "held"),
        ),
    ],
};

fn check_time(case: &str, expected_verdict: &str) -> Result<Figure, Error> {
    let output = Program::new(build_benchmark("cost")?).args(["case", case]).run_checked()?.stdout;
    let unexpected = || Error::Answer(format!("unexpected output for case {case}: {output:?}"));
    match output.split_whitespace().collect::<Vec<_>>()[..] {
        [ms, megabytes, verdict] if verdict == expected_verdict => Ok(Figure {
            value: ms.parse::<f64>().map_err(|_| unexpected())? / 1_000.0,
            note: format!("{megabytes} MB besides the history"),
        }),
        _ => Err(unexpected()),
    }
}

/// Writes a history of a million list-append transactions to `path`.
pub(super) fn write_transactions(path: &Path) -> Result<(), Error> {
    let write = Program::new(build_benchmark("cost")?).args(["write", "list-append"]);
    write.args([path]).run_checked().map(drop)
}
