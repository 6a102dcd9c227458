//! The limits that all three kinds of hunt take from the command line.

use std::time::Duration;

use squall_terminal::exit::Failure;

use crate::cli::hunt::HuntArgs;
use crate::test::{parse_integer, parse_seconds_as_ms, random_seed};

/// An upper bound on run numbers, which no hunt reaches.
pub(crate) const RUNS_MAX: u64 = 1 << 48;
const JOBS_MAX: u64 = 1_024;
const DEFAULT_BUDGET: Duration = Duration::from_secs(60);
const DEFAULT_SERVER_BUDGET: Duration = Duration::from_secs(180);
/// Shrinking may take a quarter of the budget, or at least this long.
const SHRINK_TIME_MIN: Duration = Duration::from_secs(15);

/// The extent of a hunt.
#[derive(Clone, Copy)]
pub(crate) struct Extent {
    /// The value of `--runs`.
    pub(crate) runs: Option<u64>,
    /// `None` if the runs are given, which makes the hunt deterministic.
    pub(crate) budget: Option<Duration>,
}

impl Extent {
    pub(crate) fn from_args(args: &HuntArgs) -> Result<Self, Failure> {
        let runs = args.runs.as_deref().map(|it| parse_integer("--runs", it, 1..RUNS_MAX));
        let runs = runs.transpose()?;
        let budget = match args.budget.as_deref() {
            Some(text) => Duration::from_millis(parse_seconds_as_ms("--budget", text, 1)?),
            None if args.test.cluster.is_some() => DEFAULT_SERVER_BUDGET,
            None => DEFAULT_BUDGET,
        };
        let has_fixed_runs = runs.is_some() || args.test.seeds.is_some();
        Ok(Self { runs, budget: (!has_fixed_runs).then_some(budget) })
    }

    /// Returns how long a finding may be shrunk, or `None` for as long as that takes.
    pub(crate) fn shrink_time(self) -> Option<Duration> {
        self.budget.map(|budget| SHRINK_TIME_MIN.max(budget / 4))
    }

    /// Returns the seed of a hunt without `--seed`.
    pub(crate) fn default_seed(self) -> u64 {
        if self.budget.is_some() { random_seed() } else { 0 }
    }
}

/// Parses `--jobs`. The default is the number of cores.
pub(crate) fn parse_jobs(text: Option<&str>) -> Result<usize, Failure> {
    let cores = std::thread::available_parallelism().map_or(1, Into::into);
    let jobs = text.map(|text| parse_integer("--jobs", text, 1..JOBS_MAX + 1)).transpose()?;
    Ok(jobs.and_then(|jobs| jobs.try_into().ok()).unwrap_or(cores))
}
