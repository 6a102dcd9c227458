//! Benchmarks real `raft-kv` members against Redis (the `members` benchmark), and
//! measures their log (the `append` benchmark).

use serde_json::Value;

use super::comparison::Benchmark;
use super::peers::build_versus;
use super::{Effort, Figure};
use crate::Error;
use crate::measure::{
    Program, build_benchmark, build_release_binary, describe_load_average, number_at,
};

static BENCHMARK: Benchmark = Benchmark::new("members", ["1", "3"]);

/// Returns the write throughput relative to Redis.
pub(super) fn throughput_vs_redis(effort: Effort) -> Result<Figure, Error> {
    benchmark_figure(effort, "ratio", |output| {
        let (ours, redis) = (&output["ours"], &output["redis"]);
        let [plain_ours, plain_redis] = [&output["benchmark"][0], &output["benchmark"][1]];
        format!(
            "{ours} writes/s, Redis {redis} with WAIT; median of 5 pairs; with plain \
             `redis-benchmark -t set`, which does not wait for replicas: {plain_ours} vs. \
             {plain_redis}"
        )
    })
}

/// Returns the failover time in milliseconds.
pub(super) fn failover_time(effort: Effort) -> Result<Figure, Error> {
    benchmark_figure(effort, "fail_over_ms", |_| {
        String::from("until another member accepts a write; median of 15")
    })
}

/// Returns a busy cluster's write throughput with the cluster page open, relative to its throughput
/// without the page.
pub(super) fn throughput_with_page_open(effort: Effort) -> Result<Figure, Error> {
    let seconds = if effort == Effort::Quick { "1" } else { "3" };
    let program = Program::new(build_benchmark("watched")?);
    let ran =
        program.args([build_release_binary()?.as_os_str(), seconds.as_ref()]).run_checked()?;
    let output = ran.json_lines()?.pop().unwrap_or_default();
    let (alone, polls) = (&output["alone"], &output["looks"]);
    let note = format!(
        "{alone} writes/s without the page, which was polled {polls} times per second; median of \
         15 pairs; {}",
        describe_load_average()
    );
    Ok(Figure { value: number_at(&output, "/ratio")?, note })
}

/// Returns the CPU time per entry relative to the `raft` crate, for the worst batch size.
pub(super) fn cpu_time_vs_raft_crate(_effort: Effort) -> Result<Figure, Error> {
    let ran = Program::new(build_versus()?).args(["replication"]).run_checked()?;
    let json = ran.json_lines()?.pop().unwrap_or_default();
    let wrong = || Error::Answer(format!("the output contains no timings: {json}"));
    let (mut value, mut notes) = (0.0_f64, Vec::new());
    for (together, costs) in json.as_object().ok_or_else(wrong)? {
        value = value.max(number_at(costs, "/ratio")?);
        notes.push(format!("batch size {together}: {} vs. {} µs", costs["ours"], costs["raft"]));
    }
    Ok(Figure {
        value,
        note: format!("`versus replication`: {}; {}", notes.join(", "), describe_load_average()),
    })
}

/// Returns the throughput of `squall-disk`'s log on real files, relative to plain writes.
pub(super) fn log_append_throughput(_effort: Effort) -> Result<Figure, Error> {
    let ran = Program::new(build_benchmark("append")?).run_checked()?;
    let output = ran.json_lines()?.pop().unwrap_or_default();
    let (ours, files) = (&output["ours"], &output["files"]);
    let note = format!(
        "{ours} syncs/s, plain file {files}; median of 15 pairs; {}",
        describe_load_average()
    );
    Ok(Figure { value: number_at(&output, "/ratio")?, note })
}

fn benchmark_figure(
    effort: Effort,
    name: &str,
    note: fn(&Value) -> String,
) -> Result<Figure, Error> {
    let (output, load) = BENCHMARK.cached_output(effort)?;
    let note = format!("{}; {load}", note(&output));
    Ok(Figure { value: number_at(&output, &format!("/{name}"))?, note })
}
