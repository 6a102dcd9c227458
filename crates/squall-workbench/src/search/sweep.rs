//! Sweeps, which run one test with many seeds.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use squall_world::{Finding, Plan};

use crate::plan::RunError;
use crate::plan::asserts::metric_values;
use crate::plan::generate::plan;
use crate::plan::settings::Settings;
use crate::run::determinism::{Divergence, double_run};
use crate::run::run;
use crate::search::pool::WorkerPool;
use crate::verdict::check::{AssertionResult, check_run};
use crate::verdict::results::RunVerdict;

/// Maximum number of distinct exceptions that are reported for one run.
const EXCEPTIONS_MAX: usize = 10;

/// The result of one seed.
#[derive(Clone, Debug)]
pub struct SeedResult {
    /// The seed.
    pub seed: u64,
    /// The verdict.
    pub verdict: RunVerdict,
    /// The rolling hash of all events.
    pub hash: u64,
    /// The run's metrics by name, formatted as numbers.
    pub figures: BTreeMap<&'static str, String>,
    /// Faults that took effect, by kind.
    pub faults: BTreeMap<String, u64>,
    /// The nodes' coverage goals, with the number of times each was reached.
    pub goals: BTreeMap<String, u64>,
    /// The first anomaly or finding, in one sentence.
    pub why: Option<String>,
    /// The metric assertions, with their outcomes.
    pub asserted: Vec<AssertionResult>,
    /// For every [`TWICE_EVERY`]th seed, whether two more runs of it were identical.
    pub twin: Option<Result<(), Divergence>>,
}

/// One seed in this many is run twice more, and the two runs are compared event by event.
pub const TWICE_EVERY: u64 = 50;

impl SeedResult {
    /// Formats the row as a line of `sweep.jsonl`.
    #[must_use]
    pub fn to_json_line(&self) -> String {
        let figures = self.figures.iter().map(|(name, text)| format!("\"{name}\":{text}"));
        format!(
            "{{\"seed\":\"0x{:x}\",\"verdict\":\"{}\",\"hash\":\"{:016x}\",\"figures\":{{{}}}}}",
            self.seed,
            self.verdict.as_str(),
            self.hash,
            figures.collect::<Vec<_>>().join(",")
        )
    }
}

/// Counts over all seeds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Summary {
    /// Number of seeds per verdict.
    pub verdicts: BTreeMap<RunVerdict, u64>,
    /// Faults that took effect, by kind.
    pub faults: BTreeMap<String, u64>,
    /// The nodes' coverage goals, with the number of seeds that reached each.
    pub goals: BTreeMap<String, u64>,
    /// Number of seeds that were run twice, and how many of them diverged.
    pub twins: (u64, u64),
}

impl Summary {
    /// Adds the result of one seed.
    pub fn add(&mut self, row: &SeedResult) {
        *self.verdicts.entry(row.verdict).or_insert(0) += 1;
        for (kind, count) in &row.faults {
            *self.faults.entry(kind.clone()).or_insert(0) += count;
        }
        for (name, count) in &row.goals {
            *self.goals.entry(name.clone()).or_insert(0) += u64::from(*count > 0);
        }
        if let Some(twin) = &row.twin {
            self.twins.0 += 1;
            self.twins.1 += u64::from(twin.is_err());
        }
    }

    /// Returns the number of seeds with the given `verdict`.
    #[must_use]
    pub fn count(&self, verdict: RunVerdict) -> u64 {
        self.verdicts.get(&verdict).copied().unwrap_or(0)
    }

    /// Returns the total number of seeds.
    #[must_use]
    pub fn total(&self) -> u64 {
        self.verdicts.values().sum()
    }

    /// Returns the worst verdict of any seed, except that up to 3% of seeds may be `not exercised`
    /// without affecting the result.
    #[must_use]
    pub fn verdict(&self) -> RunVerdict {
        let worst = self.verdicts.keys().max().copied().unwrap_or(RunVerdict::NotExercised);
        let idle = self.count(RunVerdict::NotExercised);
        if worst == RunVerdict::NotExercised && idle * 100 <= self.total() * 3 {
            return RunVerdict::Held;
        }
        worst
    }
}

/// Runs and checks all seeds on `jobs` threads, and passes their rows to `each` in seed order. The
/// rows do not depend on the number of threads. Setting `stop` ends the sweep early.
///
/// # Errors
/// If a plan cannot be run.
pub fn sweep(
    settings: &Settings,
    seeds: Range<u64>,
    jobs: usize,
    stop: &AtomicBool,
    mut each: impl FnMut(SeedResult),
) -> Result<(), RunError> {
    let make = |seed| plan(settings, seed);
    sweep_plans(&make, seeds.start, seeds, jobs, stop, |row, _| each(row))
}

/// Like [`sweep`], but calls `make` to generate the plan for each seed, and also passes on the
/// exceptions that the nodes' handlers raised. `seeds` may be a part of a sweep that begins with
/// the seed `first`; their rows are the same as in the whole sweep.
///
/// # Errors
/// If a plan cannot be run.
pub fn sweep_plans(
    make: &(dyn Fn(u64) -> Plan + Sync),
    first: u64,
    seeds: Range<u64>,
    jobs: usize,
    stop: &AtomicBool,
    mut each: impl FnMut(SeedResult, Vec<String>),
) -> Result<(), RunError> {
    let is_doubled = |seed: u64| seed.wrapping_sub(first).is_multiple_of(TWICE_EVERY);
    WorkerPool::new(seeds, jobs, stop).run(
        |job| run_seed(make(job.number), is_doubled(job.number)),
        |(row, exceptions)| each(row, exceptions),
    )
}

/// Runs every seed twice on `jobs` threads and compares the runs event by event. Passes each hash
/// or divergence to `each` in seed order, like [`sweep`]. Calls `make` to generate the plan for
/// each seed.
///
/// # Errors
/// If a plan cannot be run.
pub fn sweep_plans_twice(
    make: &(dyn Fn(u64) -> Plan + Sync),
    seeds: Range<u64>,
    jobs: usize,
    stop: &AtomicBool,
    mut each: impl FnMut(u64, Result<u64, Divergence>),
) -> Result<(), RunError> {
    WorkerPool::new(seeds, jobs, stop).run(
        |job| Ok((job.number, double_run(&Arc::new(make(job.number)))?)),
        |(seed, result)| each(seed, result),
    )
}

/// Runs and checks one seed.
fn run_seed(plan: Plan, is_doubled: bool) -> Result<(SeedResult, Vec<String>), RunError> {
    let seed = plan.seed;
    let plan = Arc::new(plan);
    let report = run(&plan, None)?;
    let exceptions = distinct_exceptions(report.findings.iter().map(|(_, finding)| finding));
    let checked = check_run(&plan, report);
    let twin = if is_doubled { Some(double_run(&plan)?.map(drop)) } else { None };
    let row = SeedResult {
        seed,
        verdict: checked.verdict,
        hash: checked.hash,
        figures: metric_values(&checked.results),
        why: checked.explain_verdict(),
        faults: checked.faults,
        goals: checked.goals,
        asserted: checked.asserted,
        twin,
    };
    Ok((row, exceptions))
}

/// Returns the first few distinct exceptions that the nodes of a run raised and survived.
pub(crate) fn distinct_exceptions<'f>(findings: impl Iterator<Item = &'f Finding>) -> Vec<String> {
    let mut texts: Vec<String> = Vec::new();
    let describe = |finding: &'f Finding| match finding.code {
        squall_world::real::APPLICATION_ERROR => Some(finding.what.as_str()),
        _ => finding.exception(),
    };
    for text in findings.filter_map(describe) {
        if texts.len() < EXCEPTIONS_MAX && !texts.iter().any(|known| known == text) {
            texts.push(text.to_owned());
        }
    }
    texts
}
