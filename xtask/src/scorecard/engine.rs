//! Measures the simulator's throughput, using the `engine` benchmark.

use std::sync::Mutex;

use serde_json::Value;

use super::{Effort, Figure};
use crate::Error;
use crate::measure::{Program, build_benchmark, describe_load_average, number_at};

/// The program's cached output, with the machine's load at the time.
static CACHED_OUTPUT: Mutex<Option<(Value, String)>> = Mutex::new(None);

/// Returns the engine's throughput relative to a bare event heap that moves the same bytes.
pub(super) fn throughput_vs_bare_heap(effort: Effort) -> Result<Figure, Error> {
    benchmark_figure(effort, "ratio", |output| {
        format!("bare heap {} messages/s, median of 5 pairs", output["bare_heap"])
    })
}

/// Returns the messages per second without a trace.
pub(super) fn untraced_throughput(effort: Effort) -> Result<Figure, Error> {
    benchmark_figure(effort, "engine", |_| {
        String::from("goal 5,000,000; hashing enabled, binary messages")
    })
}

/// Returns the messages per second when the full trace is written.
pub(super) fn traced_throughput(effort: Effort) -> Result<Figure, Error> {
    benchmark_figure(effort, "traced", |_| String::from("trace to a file, median of 5"))
}

/// Returns the messages per second with JSON encoding.
pub(super) fn json_throughput(effort: Effort) -> Result<Figure, Error> {
    benchmark_figure(effort, "json", |_| String::from("no trace, median of 5"))
}

/// Returns the simulated seconds per real second for a nearly idle cluster.
pub(super) fn idle_speedup(effort: Effort) -> Result<Figure, Error> {
    benchmark_figure(effort, "idle_seconds", |_| {
        String::from("5 nodes, 1 message per node per second")
    })
}

fn benchmark_figure(
    effort: Effort,
    name: &str,
    note: fn(&Value) -> String,
) -> Result<Figure, Error> {
    let mut output = CACHED_OUTPUT
        .lock()
        .map_err(|_| Error::Answer(String::from("an earlier benchmark panicked")))?;
    let quick = if effort == Effort::Quick { &["--quick"][..] } else { &[] };
    if output.is_none() {
        let ran = Program::new(build_benchmark("engine")?).args(quick).run_checked()?;
        let value = ran.json_lines()?.pop().unwrap_or_default();
        *output = Some((value, describe_load_average()));
    }
    let (output, load) = output.as_ref().expect("the cache was just filled");
    let command = "`cargo run --release -p squall-benchmarks --bin engine";
    let quick = if effort == Effort::Quick { " -- --quick`" } else { "`" };
    let note = format!("{command}{quick}: {}; {load}", note(output));
    Ok(Figure { value: number_at(output, &format!("/{name}"))?, note })
}
