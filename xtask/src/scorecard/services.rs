//! Compares RPC, the gossip agents, the balancer and file storage with their peers in `benches/`.

use std::sync::OnceLock;

use serde_json::Value;

use super::rows::{ZERO, row};
use super::{Effort, Figure, Row, Target, rpc};
use crate::measure::{Program, build_release_binary, describe_load_average, number_at};
use crate::{Error, root};

const PARITY_TARGET: Target = Target::at_least(1.0, "x");

pub(super) const ROWS: &[Row] = &[
    row("rpc", "calls per second relative to tarpc", PARITY_TARGET, rpc::call_rate_vs_tarpc),
    row(
        "gossip",
        "time to detect a crash, relative to serf",
        Target::at_most(1.2, "x"),
        failure_detection_time,
    ),
    row(
        "gossip",
        "memory of an agent, relative to serf",
        Target::less_than(0.5, "x"),
        gossip_memory,
    ),
    row(
        "balancer",
        "throughput relative to HAProxy",
        Target::at_least(0.8, "x"),
        balancer_throughput,
    ),
    row(
        "balancer",
        "p99 latency with a stalling back end, relative to HAProxy",
        Target::at_most(1.0, "x"),
        balancer_tail_latency,
    ),
    row("balancer", "requests that fail when a back end is killed", ZERO, balancer_failed_requests),
    row(
        "balancer",
        "origin fetches for 1,000 clients on a cold key",
        Target::exactly(1.0, ""),
        cold_fetches,
    ),
    row(
        "balancer",
        "tests of `http-cache-tests` that pass",
        Target::informational(""),
        cache_tests_passed,
    ),
    row("files", "4 KiB PUT, relative to Garage", PARITY_TARGET, |_| {
        FILES.ratio_to_peer("small-put")
    }),
    row("files", "4 KiB GET, relative to Garage", PARITY_TARGET, |_| {
        FILES.ratio_to_peer("small-get")
    }),
    row("files", "64 MiB PUT, relative to Garage", PARITY_TARGET, |_| {
        FILES.ratio_to_peer("large-put")
    }),
    row("files", "64 MiB GET, relative to Garage", PARITY_TARGET, |_| {
        FILES.ratio_to_peer("large-get")
    }),
    row(
        "files",
        "peak memory of a member during a 5 GB upload",
        Target::less_than(200.0, "MB"),
        |_| UPLOAD.absolute_result("megabytes"),
    ),
    row(
        "files",
        "time to list a page of 1,000,000 keys, relative to 100,000",
        Target::at_most(1.2, "x"),
        |_| LISTING.ratio_to_peer("milliseconds"),
    ),
];

/// A script that runs once, and whose rows share its output.
struct Script {
    name: &'static str,
    argument: &'static str,
    output: OnceLock<(Value, String)>,
}

static GOSSIP: Script = Script::new("gossip.py", "15");
static BALANCER: Script = Script::new("balancer.py", "5");
static CACHE: Script = Script::new("cache.py", "0.4.5");
static FILES: Script = Script::new("files.py", "3");
static UPLOAD: Script = Script::new("upload.py", "5000000000");
static LISTING: Script = Script::new("listing.py", "1000000");

impl Script {
    const fn new(name: &'static str, argument: &'static str) -> Self {
        Self { name, argument, output: OnceLock::new() }
    }

    /// Returns squall's result.
    fn absolute_result(&self, metric: &str) -> Result<Figure, Error> {
        let (results, load) = match self.output.get() {
            Some(output) => output,
            None => {
                let path = root().join("benches/services").join(self.name);
                let run =
                    Program::new("python3").args(["-B"]).args([path, build_release_binary()?]);
                let mut lines = run.args([self.argument]).run_checked()?.json_lines()?;
                self.output
                    .get_or_init(|| (lines.pop().unwrap_or_default(), describe_load_average()))
            }
        };
        let value = number_at(&results[metric], "/squall")?;
        Ok(Figure { value, note: format!("{metric}: {}; {load}", results[metric]) })
    }

    /// Returns squall's result relative to the peer's.
    fn ratio_to_peer(&self, metric: &str) -> Result<Figure, Error> {
        let Figure { value, note } = self.absolute_result(metric)?;
        let results = self.output.get().map_or(&Value::Null, |(results, _)| &results[metric]);
        Ok(Figure { value: value / number_at(results, "/peer")?, note })
    }
}

fn failure_detection_time(_: Effort) -> Result<Figure, Error> {
    GOSSIP.ratio_to_peer("seconds")
}

fn gossip_memory(_: Effort) -> Result<Figure, Error> {
    GOSSIP.ratio_to_peer("kib")
}

fn balancer_throughput(_: Effort) -> Result<Figure, Error> {
    BALANCER.ratio_to_peer("rate")
}

fn balancer_tail_latency(_: Effort) -> Result<Figure, Error> {
    BALANCER.ratio_to_peer("p99")
}

fn balancer_failed_requests(_: Effort) -> Result<Figure, Error> {
    BALANCER.absolute_result("failed")
}

fn cold_fetches(_: Effort) -> Result<Figure, Error> {
    BALANCER.absolute_result("fetches")
}

fn cache_tests_passed(_: Effort) -> Result<Figure, Error> {
    CACHE.absolute_result("passed")
}
