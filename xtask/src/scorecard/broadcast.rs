//! Measures the built-in broadcast node against the limits of Gossip Glomers challenges 3d and 3e.

use std::sync::Arc;

use super::trial::{TestResult, percent, run_test_cached};
use super::{Effort, Figure};
use crate::Error;
use crate::measure::Median;

/// A challenge's upper limits on messages per operation, and on the median and maximum time for a
/// value to reach every node.
struct Limits {
    messages_per_op: f64,
    median_ms: f64,
    max_ms: f64,
}

const SEEDS_QUICK: u32 = 20;
const SEEDS: u32 = 200;

/// Returns the percentage of seeds that meet the limits of challenge 3d.
pub(super) fn percent_meeting_3d(effort: Effort) -> Result<Figure, Error> {
    percent_within_limits(
        effort,
        &Limits { messages_per_op: 30.0, median_ms: 400.0, max_ms: 600.0 },
    )
}

/// Returns the percentage of seeds that meet the limits of challenge 3e.
pub(super) fn percent_meeting_3e(effort: Effort) -> Result<Figure, Error> {
    percent_within_limits(
        effort,
        &Limits { messages_per_op: 20.0, median_ms: 1_000.0, max_ms: 2_000.0 },
    )
}

fn percent_within_limits(effort: Effort, limits: &Limits) -> Result<Figure, Error> {
    let trial = sweep(effort, "")?;
    let messages = trial.metric_per_seed("msgs-per-op")?;
    let (medians, greatest) =
        (trial.metric_per_seed("stable-p50")?, trial.metric_per_seed("stable-max")?);
    let good = (messages.iter().zip(&medians).zip(&greatest)).zip(&trial.seeds);
    let good = good.filter(|(((messages, median), max), seed)| {
        **messages < limits.messages_per_op
            && **median < limits.median_ms
            && **max < limits.max_ms
            && seed["verdict"] == "held"
    });
    let good = good.count();
    let largest = |all: Vec<f64>| all.into_iter().fold(f64::NAN, f64::max);
    let note = format!(
        "{good} of {}; worst stable-p50 {} ms, worst stable-max {} ms",
        trial.seeds.len(),
        largest(medians),
        largest(greatest)
    );
    Ok(trial.figure(percent(good, trial.seeds.len()), &note))
}

/// Returns the worst seed's messages per operation without faults.
pub(super) fn messages_per_op(effort: Effort) -> Result<Figure, Error> {
    max_messages_per_op(effort, "")
}

/// Returns the worst seed's messages per operation under partitions.
pub(super) fn messages_per_op_with_partitions(effort: Effort) -> Result<Figure, Error> {
    max_messages_per_op(effort, "partition")
}

/// Returns the worst seed's messages per operation under kills.
pub(super) fn messages_per_op_with_kills(effort: Effort) -> Result<Figure, Error> {
    max_messages_per_op(effort, "kill")
}

fn max_messages_per_op(effort: Effort, faults: &str) -> Result<Figure, Error> {
    let trial = sweep(effort, faults)?;
    let all = Median::from_samples(trial.metric_per_seed("msgs-per-op")?)?;
    let note = format!("median {:.2}", all.value);
    Ok(trial.figure(all.all.last().copied().unwrap_or(f64::NAN), &note))
}

/// Returns the percentage of seeds in which every value eventually reached every node despite
/// partitions.
pub(super) fn percent_held_with_partitions(effort: Effort) -> Result<Figure, Error> {
    percent_held(effort, "partition")
}

/// Returns the percentage of seeds that held under kills.
pub(super) fn percent_held_with_kills(effort: Effort) -> Result<Figure, Error> {
    percent_held(effort, "kill")
}

fn percent_held(effort: Effort, faults: &str) -> Result<Figure, Error> {
    let trial = sweep(effort, faults)?;
    Ok(trial.figure(
        percent(trial.seeds_with_verdict("held"), trial.seeds.len()),
        &trial.format_verdict_counts(),
    ))
}

fn sweep(effort: Effort, faults: &str) -> Result<Arc<TestResult>, Error> {
    let seeds = if effort == Effort::Quick { SEEDS_QUICK } else { SEEDS };
    let faults = if faults.is_empty() { String::new() } else { format!(" --nemesis {faults}") };
    let load = "--node-count 25 --rate 100 --latency 100 --time-limit 20";
    run_test_cached(&format!("-w broadcast {load}{faults} --seeds 0..{seeds}"))
}

/// Runs the built-in node twice: inside the simulator and as a separate process.
fn run_simulated_and_process(effort: Effort) -> Result<[Arc<TestResult>; 2], Error> {
    let seconds = if effort == Effort::Quick { 8 } else { 20 };
    let load = format!("--node-count 25 --rate 100 --latency 100 --time-limit {seconds} --seed 1");
    let inside = run_test_cached(&format!("-w broadcast {load}"))?;
    let outside = run_test_cached(&format!(
        "-w broadcast --clock wall --bin squall {load} -- node broadcast"
    ))?;
    Ok([inside, outside])
}

/// Returns the percentage difference in messages per operation between the process and the
/// simulated node.
pub(super) fn process_message_difference(effort: Effort) -> Result<Figure, Error> {
    let [inside, outside] = run_simulated_and_process(effort)?;
    let pointer = "/net/servers/msgs-per-op";
    let (virtual_, real) = (inside.result_at(pointer)?, outside.result_at(pointer)?);
    let verdict = outside.verdict_name();
    let note = format!("{verdict}, {real:.3} vs. {virtual_:.3} for `{}`", inside.command);
    Ok(outside.figure(100.0 * ((real - virtual_) / virtual_).abs(), &note))
}

/// Returns the difference in median latency between the process and the simulated node, in
/// milliseconds, after subtracting a 5% tolerance.
pub(super) fn process_latency_difference(effort: Effort) -> Result<Figure, Error> {
    let [inside, outside] = run_simulated_and_process(effort)?;
    let pointer = "/workload/stable-latencies/0.5";
    let (virtual_, real) = (inside.result_at(pointer)?, outside.result_at(pointer)?);
    let note = format!("{real} ms vs. {virtual_} ms for `{}`", inside.command);
    let note = format!("{note}; {}", crate::measure::describe_load_average());
    Ok(outside.figure(((real - virtual_).abs() - virtual_ * 0.05).max(0.0), &note))
}
