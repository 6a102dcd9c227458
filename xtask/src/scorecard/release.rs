//! Measures the release rule's effect on read latency, using the `release` benchmark.

use super::{Effort, Figure};
use crate::Error;
use crate::measure::{Program, build_benchmark, number_at};

/// Returns the p99 latency of reads answered with `reply_after`, in virtual milliseconds.
pub(super) fn reply_after_latency(_effort: Effort) -> Result<Figure, Error> {
    read_latency("reply_after")
}

/// Returns the p99 latency of reads answered with `reply`, in virtual milliseconds.
pub(super) fn reply_latency(_effort: Effort) -> Result<Figure, Error> {
    read_latency("reply")
}

fn read_latency(verb: &str) -> Result<Figure, Error> {
    let ran = Program::new(build_benchmark("release")?).run_checked()?;
    let output = ran.json_lines()?.pop().unwrap_or_default();
    let value = number_at(&output, &format!("/{verb}_p99_ms"))?;
    let command = "`cargo run --release -p squall-benchmarks --bin release`";
    Ok(Figure {
        value,
        note: format!("{command}: {output}, round trip 1 ms, sync 4 ms, virtual time"),
    })
}
