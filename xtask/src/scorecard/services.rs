//! Compares RPC, the gossip agents, the balancer and file storage with their peers in `benches/`.

use std::sync::OnceLock;

use serde_json::Value;

use super::rows::{ZERO, row};
use super::{Effort, Figure, Row, Target, rpc};
use crate::measure::{Program, load, number_at, squall};
use crate::{Error, root};

const AT_PAR: Target = Target::at_least(1.0, "x");

pub(super) const ROWS: &[Row] = &[
    row("rpc", "calls per second relative to tarpc", AT_PAR, rpc::calls),
    row("gossip", "time to detect a crash, relative to serf", Target::at_most(1.2, "x"), detection),
    row("gossip", "memory of an agent, relative to serf", Target::less(0.5, "x"), memory),
    row("balancer", "throughput relative to HAProxy", Target::at_least(0.8, "x"), throughput),
    row(
        "balancer",
        "p99 latency with a stalling back end, relative to HAProxy",
        Target::at_most(1.0, "x"),
        tail_latency,
    ),
    row("balancer", "requests that fail when a back end is killed", ZERO, failures),
    row(
        "balancer",
        "origin fetches for 1,000 clients on a cold key",
        Target::exactly(1.0, ""),
        cold_fetches,
    ),
    row("balancer", "tests of `http-cache-tests` that pass", Target::shown(""), cache_tests),
    row("files", "4 KiB PUT, relative to Garage", AT_PAR, |_| FILES.ratio("small-put")),
    row("files", "4 KiB GET, relative to Garage", AT_PAR, |_| FILES.ratio("small-get")),
    row("files", "64 MiB PUT, relative to Garage", AT_PAR, |_| FILES.ratio("large-put")),
    row("files", "64 MiB GET, relative to Garage", AT_PAR, |_| FILES.ratio("large-get")),
    row("files", "peak memory of a member during a 5 GB upload", Target::less(200.0, "MB"), |_| {
        UPLOAD.own("megabytes")
    }),
    row(
        "files",
        "time to list a page of 1,000,000 keys, relative to 100,000",
        Target::at_most(1.2, "x"),
        |_| LISTING.ratio("milliseconds"),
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
    fn own(&self, metric: &str) -> Result<Figure, Error> {
        let (results, load) = match self.output.get() {
            Some(output) => output,
            None => {
                let path = root().join("benches/services").join(self.name);
                let run = Program::new("python3").args(["-B"]).args([path, squall()?]);
                let mut lines = run.args([self.argument]).run_checked()?.json_lines()?;
                self.output.get_or_init(|| (lines.pop().unwrap_or_default(), load()))
            }
        };
        let value = number_at(&results[metric], "/squall")?;
        Ok(Figure { value, note: format!("{metric}: {}; {load}", results[metric]) })
    }

    /// Returns squall's result relative to the peer's.
    fn ratio(&self, metric: &str) -> Result<Figure, Error> {
        let Figure { value, note } = self.own(metric)?;
        let results = self.output.get().map_or(&Value::Null, |(results, _)| &results[metric]);
        Ok(Figure { value: value / number_at(results, "/peer")?, note })
    }
}

fn detection(_: Effort) -> Result<Figure, Error> {
    GOSSIP.ratio("seconds")
}

fn memory(_: Effort) -> Result<Figure, Error> {
    GOSSIP.ratio("kib")
}

fn throughput(_: Effort) -> Result<Figure, Error> {
    BALANCER.ratio("rate")
}

fn tail_latency(_: Effort) -> Result<Figure, Error> {
    BALANCER.ratio("p99")
}

fn failures(_: Effort) -> Result<Figure, Error> {
    BALANCER.own("failed")
}

fn cold_fetches(_: Effort) -> Result<Figure, Error> {
    BALANCER.own("fetches")
}

fn cache_tests(_: Effort) -> Result<Figure, Error> {
    CACHE.own("passed")
}
