//! Shrinks a finding.
//!
//! A tiny run is first shrunk by its [steps](super::tiny), a reactive run as a [`script`], and then
//! every run as a plan. Budgets count runs and events, so without a time limit the result is the
//! same on every machine. No candidate may have more operations than the original.

mod script;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use squall_world::{Plan, Report, World};

use super::scope::node_profile;
use super::{Decisions, Hunt, HuntFinding, tiny};
use crate::plan::RunError;
use crate::run::clients::GENEROUS_RECOVERY_MS;
use crate::run::runner::Runner;
use crate::search::hunt::Depth;
use crate::search::minimize::{
    HuntPasses, MinimizeOptions, Scope, ViolationKind, count_operations, shrink_for_hunt,
};
use crate::verdict::check::{CheckedRun, check_run_without_minimizing};
use crate::verdict::results::RunVerdict;

const PROGRAM_BUDGET: Budget = Budget { runs: 400, events: 120_000 };
/// A program on the system-call layer may need a second to start.
const LAYER_BUDGET: Budget = Budget { runs: 60, ..PROGRAM_BUDGET };
const BUILT_IN_BUDGET: Budget = Budget { runs: 2_000, events: 2_000_000 };
/// The budget of events suffices for this many runs as long as the original.
const FULL_RUNS_MIN: u64 = 150;

/// Maximum number of runs, and of events in all of them.
#[derive(Clone, Copy)]
struct Budget {
    runs: u32,
    events: u64,
}

/// A shrunk finding.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ShrunkFinding {
    /// The smallest plan found. It expects the violation.
    pub plan: Plan,
    /// The number of runs that it took.
    pub runs: u32,
    /// The number of client operations in the original run, before its final requests.
    pub original_operations: u64,
    /// Whether the time limit or an interruption ended the search.
    pub is_cut_short: bool,
}

impl Hunt {
    /// Returns the smallest plan found with the same violation. The time limit, or setting `stop`,
    /// ends the search early.
    ///
    /// # Errors
    /// If the nodes cannot be run.
    pub fn shrink(
        &self,
        finding: &HuntFinding,
        time_limit: Option<Duration>,
        stop: &AtomicBool,
    ) -> Result<ShrunkFinding, RunError> {
        let runner = &*self.lease_runner();
        let original = &finding.plan;
        let deadline = time_limit.and_then(|limit| Instant::now().checked_add(limit));
        let remaining = || deadline.map(|it| it.saturating_duration_since(Instant::now()));
        let result = |plan, runs| ShrunkFinding {
            plan,
            runs,
            original_operations: finding.operations,
            is_cut_short: stop.load(Ordering::Relaxed) || remaining() == Some(Duration::ZERO),
        };
        let report = runner.run(original, self.bounds(), World::run)?;
        let events = report.events;
        let checked = check_run_without_minimizing(original, report);
        // Each run of a program that hangs takes seconds.
        let has_hung = checked.has_hung() && checked.verdict == RunVerdict::NodeError;
        let Some(violation) =
            ViolationKind::from_failed_run(original, &checked).filter(|_| !has_hung)
        else {
            return Ok(result(Plan::clone(original), 1));
        };

        let budget = self.shrink_budget(events);
        let mut shrinker = Shrinker {
            hunt: self,
            runner,
            violation: &violation,
            stop,
            deadline,
            budget,
            runs: 0,
            operations_max: finding.operations,
        };
        let (shrunk, passes) = match &finding.decisions {
            Some(Decisions::Steps(steps)) => {
                (tiny::shrink_steps(&mut shrinker, steps), HuntPasses::SingleFaults)
            }
            Some(Decisions::Script(script)) => {
                (script::shrink_script(&mut shrinker, script), HuntPasses::All)
            }
            None => (None, HuntPasses::All),
        };

        // A plan that nothing has shrunk yet is longer, and needs more of the budget.
        let events_max = if shrunk.is_some() { budget.events / 4 } else { budget.events };
        let is_load_fixed = node_profile(&self.settings).measures_throughput;
        let scope = if is_load_fixed { Scope::Faults } else { Scope::Everything };
        let effort = MinimizeOptions { scope, runs_max: budget.runs, events_max };
        let shrink_plan = |plan: &Arc<Plan>, time_limit| {
            shrink_for_hunt((plan, passes), &violation, (runner, effort, time_limit), stop)
        };
        let (plan, runs) = shrink_plan(shrunk.as_ref().unwrap_or(original), remaining());

        // A smaller plan must not turn a real violation into a false alarm. If it fails only with
        // the usual recovery time, start again with a generous one.
        let (plan, more_runs) = if self.fails_despite_recovery(runner, &plan)? {
            (plan, 0)
        } else {
            let mut generous = Plan::clone(original);
            generous.phases.recovery_ms = GENEROUS_RECOVERY_MS;
            shrink_plan(&Arc::new(generous), time_limit)
        };
        let plan = Plan { expect: Some(violation.to_expected_verdict()), ..Plan::clone(&plan) };
        Ok(result(plan, shrinker.runs + runs + more_runs))
    }

    /// Returns the budget for a run with this many events.
    fn shrink_budget(&self, events: u64) -> Budget {
        let budget = match self.settings.has_program() {
            true if self.settings.knobs.nodes.layer => LAYER_BUDGET,
            true => PROGRAM_BUDGET,
            false => BUILT_IN_BUDGET,
        };
        // A lesson's verdict does not depend on shrinking, so a learner need not wait long for it.
        match self.depth == Depth::ShortRuns {
            true => Budget { events: budget.events / 2, ..budget },
            false => Budget { events: budget.events.max(FULL_RUNS_MIN * events), ..budget },
        }
    }
}

/// Judges the candidates of a search, and keeps its budget.
pub(super) struct Shrinker<'a> {
    pub(super) hunt: &'a Hunt,
    pub(super) runner: &'a Runner,
    violation: &'a ViolationKind,
    stop: &'a AtomicBool,
    deadline: Option<Instant>,
    /// The remaining runs and events.
    budget: Budget,
    runs: u32,
    operations_max: u64,
}

impl<'a> Shrinker<'a> {
    pub(super) fn should_stop(&self) -> bool {
        self.budget.runs == 0
            || self.budget.events == 0
            || self.deadline.is_some_and(|deadline| Instant::now() >= deadline)
            || self.stop.load(Ordering::Relaxed)
    }

    /// Returns a function that tells whether the current run should be given up.
    pub(super) fn interruption(&self) -> impl Fn() -> bool + Sync + use<'a> {
        let stop = self.stop;
        || stop.load(Ordering::Relaxed)
    }

    /// Charges a run to the budget. Returns its result if it has the violation.
    pub(super) fn judge(&mut self, plan: &Plan, report: Report) -> Option<CheckedRun> {
        self.runs += 1;
        self.budget.runs = self.budget.runs.saturating_sub(1);
        self.budget.events = self.budget.events.saturating_sub(report.events);

        let checked = check_run_without_minimizing(plan, report);
        let is_small = count_operations(&checked.history) <= self.operations_max;
        (is_small && self.violation.occurs_in(&checked)).then_some(checked)
    }

    /// Returns the history indexes of the invocations that prove the violation.
    pub(super) fn counterexample(&self, checked: &CheckedRun) -> Vec<u64> {
        let anomaly = self.violation.anomalies(checked).next();
        anomaly.iter().flat_map(|anomaly| &anomaly.ops).map(|op| op.invoke).collect()
    }
}

/// Replaces the values of keyed requests with 1, 2 and so on, in the order in which they appear.
/// The first argument of each is its key. A value of 0 may matter, so it stays.
pub(super) fn renumber_values<'r>(requests: impl Iterator<Item = &'r mut Vec<u64>>) {
    let mut seen = Vec::new();
    for value in requests.flat_map(|args| args.iter_mut().skip(1)).filter(|value| **value > 0) {
        if !seen.contains(value) {
            seen.push(*value);
        }
        *value = seen.iter().take_while(|old| *old != value).count() as u64 + 1;
    }
}
