//! Measures the overhead of `squall test` itself, excluding its nodes.

use std::sync::Arc;

use super::trial::{TestResult, count_held, run_test_cached};
use super::{Effort, Figure};
use crate::Error;
use crate::measure::{Median, Program, ScratchDir, build_release_binary, describe_load_average};

/// Runs 1,000 nearly idle processes, so that the measurements reflect squall's own overhead.
fn run_thousand_processes() -> Result<Arc<TestResult>, Error> {
    let load = "--node-count 1000 --rate 100 --time-limit 5 --recovery 1 --seed 1";
    run_test_cached(&format!("-w echo --clock wall --bin squall {load} -- node echo"))
}

/// Returns squall's peak resident memory in megabytes.
pub(super) fn peak_memory(_effort: Effort) -> Result<Figure, Error> {
    let trial = run_thousand_processes()?;
    let bytes = trial.resident_bytes_max.ok_or_else(proc_unavailable_error)?;
    Ok(trial.figure(bytes as f64 / 1e6, trial.verdict_name()))
}

/// Returns squall's peak thread count.
pub(super) fn peak_threads(_effort: Effort) -> Result<Figure, Error> {
    let trial = run_thousand_processes()?;
    Ok(trial
        .figure(trial.threads_max.ok_or_else(proc_unavailable_error)? as f64, trial.verdict_name()))
}

fn proc_unavailable_error() -> Error {
    Error::Answer(String::from("/proc is not available"))
}

const HIGH_RATE_LOAD: &str = "-w echo --node-count 5 --rate 5000 --time-limit 10 --seed";

/// Returns the time until the trace, history and results are written, in seconds, as reported by
/// squall.
pub(super) fn trace_write_time(_effort: Effort) -> Result<Figure, Error> {
    let (squall, scratch) = (build_release_binary()?, ScratchDir::new("traced")?);
    let took = |seed: u32| {
        let program = Program::new(&squall).args(["test"]).args(HIGH_RATE_LOAD.split(' '));
        let program = program.args([seed.to_string()]).args(["--store"]).args([scratch.path()]);
        let json = program.run_checked()?.stdout;
        let row = json.lines().find_map(|line| line.trim().strip_prefix("took"));
        let seconds = row.and_then(|row| row.split_whitespace().next()?.parse::<f64>().ok());
        seconds.ok_or_else(|| {
            Error::Answer(format!("the output does not include the elapsed time: {json}"))
        })
    };
    let Median { value, all } = Median::from_samples((1..=5).map(took).collect::<Result<_, _>>()?)?;
    Ok(Figure {
        value,
        note: format!(
            "`squall test {HIGH_RATE_LOAD} 1` to 5: {all:?} s; {}",
            describe_load_average()
        ),
    })
}

/// Returns the total run time in seconds, including drawing the diagrams.
pub(super) fn total_time_with_diagrams(_effort: Effort) -> Result<Figure, Error> {
    let trials = (1..=5).map(|seed| run_test_cached(&format!("{HIGH_RATE_LOAD} {seed}")));
    let trials = trials.collect::<Result<Vec<_>, Error>>()?;
    let Median { value, .. } =
        Median::from_samples(trials.iter().map(|trial| trial.seconds()).collect())?;
    let messages = trials[0].result_at("/net/all/msg-count")?;
    Ok(trials[0].figure(
        value,
        &format!("median of 5 seeds, {messages} messages; {}", describe_load_average()),
    ))
}

/// Returns the speedup of virtual time over real time.
pub(super) fn virtual_time_speedup(_effort: Effort) -> Result<Figure, Error> {
    let load = "-w lin-kv --node-count 5 --rate 100 --time-limit 20 --seed 1";
    let (fast, real) = (
        run_test_cached(load)?,
        run_test_cached(&format!("{load} --clock wall --bin squall -- node lin-kv"))?,
    );
    let (fast_s, real_s) = (fast.seconds(), real.seconds());
    Ok(real.figure(real_s / fast_s, &format!("{real_s:.1} s, and {fast_s:.2} s without --bin")))
}

/// Runs challenge 3d, the most demanding one, with 25 processes.
pub(super) fn run_challenge_3d(_effort: Effort) -> Result<Figure, Error> {
    let load = "--node-count 25 --rate 100 --latency 100 --time-limit 20 --seed 1";
    let limits = "--assert msgs-per-op<30 --assert stable-p50<400ms --assert stable-max<600ms";
    count_held(&[format!(
        "-w broadcast --clock wall --bin squall {load} {limits} -- node broadcast"
    )])
}
