//! Compares the work queue with beanstalkd, using the `cycles` benchmark.

use super::comparison::Benchmark;
use super::{Effort, Figure};
use crate::Error;
use crate::measure::number_at;

static BENCHMARK: Benchmark = Benchmark::new("cycles", ["1", "3"]);

/// Returns the throughput relative to beanstalkd with one member and 64 clients.
pub(super) fn single_member_throughput(effort: Effort) -> Result<Figure, Error> {
    benchmark_figure(effort, "alone")
}

/// Returns the throughput relative to beanstalkd with one member and one client.
pub(super) fn single_client_throughput(effort: Effort) -> Result<Figure, Error> {
    benchmark_figure(effort, "alone_one_client")
}

/// Returns the throughput relative to beanstalkd with three members and 64 clients.
pub(super) fn three_member_throughput(effort: Effort) -> Result<Figure, Error> {
    benchmark_figure(effort, "three")
}

/// Returns the memory for a million waiting jobs, relative to beanstalkd.
pub(super) fn memory_vs_beanstalkd(effort: Effort) -> Result<Figure, Error> {
    let (output, load) = BENCHMARK.cached_output(effort)?;
    let [ours, theirs] = [1, 2].map(|at| output["memory"][at].to_string());
    let note = format!("{ours} bytes per job, beanstalkd {theirs}; {load}");
    Ok(Figure { value: number_at(&output, "/memory/0")?, note })
}

/// Returns the ratio of the throughput with a million waiting jobs to that with 100,000.
pub(super) fn large_backlog_throughput(effort: Effort) -> Result<Figure, Error> {
    let (output, load) = BENCHMARK.cached_output(effort)?;
    let theirs = &output["crowd"][1];
    let note = format!("64 clients on one member; beanstalkd {theirs}; median of 5 pairs; {load}");
    Ok(Figure { value: number_at(&output, "/crowd/0")?, note })
}

fn benchmark_figure(effort: Effort, name: &str) -> Result<Figure, Error> {
    let (output, load) = BENCHMARK.cached_output(effort)?;
    let [ours, theirs] = [1, 2].map(|at| output[name][at].to_string());
    let note = format!("{ours} cycles/s, beanstalkd {theirs}; median of 5 pairs; {load}");
    Ok(Figure { value: number_at(&output, &format!("/{name}/0"))?, note })
}
