//! Runs candidate plans during minimization, each at most once.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use squall_collections::SortedMap;
use squall_world::{Bounds, End, Plan, World};

use super::explicit::ExplicitParts;
use super::violation::ViolationKind;
use super::{MinimizeError, MinimizeOptions, MinimizedPlan, OperationCounts, count_operations};
use crate::plan::RunError;
use crate::run::runner::Runner;
use crate::search::servers::{Executor, ServerRun};
use crate::verdict::check::{CheckedRun, check_run_without_minimizing};

/// Maximum events of a candidate, as a multiple of the original's. A candidate that needs more, for
/// example because of a message storm, is not simpler.
const EVENTS_FACTOR_MAX: u64 = 4;
/// Minimum number of runs of the original size that must fit in the budget.
const RUNS_MIN: u64 = 8;

/// Runs the candidates.
#[derive(Clone, Copy)]
enum Subject<'a> {
    Nodes(&'a Runner),
    Servers(&'a dyn Executor),
}

/// The state of a search: the smallest plan so far and the candidates already tried.
pub(super) struct Minimizer<'a> {
    violation: ViolationKind,
    options: MinimizeOptions,
    stop: &'a AtomicBool,
    subject: Subject<'a>,
    best: Arc<Plan>,
    /// The result of the best plan's run.
    best_run: CheckedRun,
    /// Whether each candidate reproduced the violation, by plan digest.
    results_by_digest: SortedMap<u64, bool>,
    /// Maximum number of events per candidate.
    events_max: u64,
    /// Maximum number of operations per candidate. Clients complete more once a fault is gone.
    operations_max: u64,
    runs: u32,
    /// Total number of events across all runs.
    events: u64,
    /// Whether a candidate was skipped because a limit was reached.
    has_hit_limit: bool,
    /// The search's start time and time limit, if it has one.
    time_limit: Option<(Instant, Duration)>,
    /// The start of the original run's main phase, in ns. It is 0 for servers.
    pub(super) main_phase_start_ns: u64,
    /// See [`ServerRun::load_started_ns`].
    pub(super) load_started_ns: u64,
}

impl<'a> Minimizer<'a> {
    /// Starts a search by rerunning the original plan.
    pub(super) fn start(
        (plan, runner): (&Arc<Plan>, &'a Runner),
        violation: ViolationKind,
        (options, time_limit): (MinimizeOptions, Option<Duration>),
        stop: &'a AtomicBool,
    ) -> Result<Self, MinimizeError> {
        let time = time_limit.map(|limit| (now(), limit));
        let events_max = options.events_max / RUNS_MIN;
        let (best_run, events) =
            run_and_check(runner, plan, events_max).map_err(MinimizeError::Run)?;
        if events > events_max {
            return Err(MinimizeError::TooLong);
        }
        if !violation.occurs_in(&best_run) {
            return Err(MinimizeError::NotRepeated);
        }
        let start = runner.run(plan, Bounds::WORKBENCH, find_main_phase_start);
        let main_phase_start_ns = start.map_err(MinimizeError::Run)?;
        Ok(Self {
            violation,
            options,
            stop,
            subject: Subject::Nodes(runner),
            best: Arc::clone(plan),
            best_run,
            results_by_digest: SortedMap::from([(plan.digest(), true)]),
            events_max: events.saturating_mul(EVENTS_FACTOR_MAX),
            operations_max: u64::MAX,
            runs: 1,
            events,
            has_hit_limit: false,
            time_limit: time,
            main_phase_start_ns,
            load_started_ns: 0,
        })
    }

    /// Starts a search from a run on servers, which is too expensive to repeat.
    pub(super) fn on_servers(
        executor: &'a dyn Executor,
        found: ServerRun,
        violation: ViolationKind,
        time_limit: Option<Duration>,
        stop: &'a AtomicBool,
    ) -> Self {
        Self {
            violation,
            options: MinimizeOptions::BRIEF,
            stop,
            subject: Subject::Servers(executor),
            results_by_digest: SortedMap::from([(found.plan.digest(), true)]),
            main_phase_start_ns: 0,
            load_started_ns: found.load_started_ns,
            best: found.plan,
            best_run: found.checked,
            events_max: 0,
            operations_max: u64::MAX,
            runs: 1,
            events: 0,
            has_hit_limit: false,
            time_limit: time_limit.map(|limit| (now(), limit)),
        }
    }

    /// Returns the smallest run, and whether a limit was reached.
    pub(super) fn into_server_run(self) -> (ServerRun, bool) {
        (ServerRun::new(self.best, self.best_run), self.has_hit_limit)
    }

    /// Like [`run_and_check`]. A run on servers completes its plan, and its events do not count.
    fn run(&self, plan: &mut Arc<Plan>, events_max: u64) -> Option<(CheckedRun, u64)> {
        match self.subject {
            Subject::Nodes(runner) => run_and_check(runner, plan, events_max).ok(),
            Subject::Servers(executor) => {
                // Other candidates share this run only as far as it follows the best plan.
                let shared = self.best.events.iter().zip(&plan.events).take_while(|(a, b)| a == b);
                let events = self.best.events.iter().take(shared.count() + 1);
                let is_shared = |at_us: &u64| {
                    *at_us < plan.phases.main_ms * 1_000
                        && plan.knobs.servers.reseeds == self.best.knobs.servers.reseeds
                };
                let times: Vec<_> = events.filter_map(|it| it.at_us).filter(is_shared).collect();
                let run = executor.run(Plan::clone(plan), &times).ok()?;
                *plan = run.plan;
                (!self.stop.load(Ordering::Relaxed)).then_some((run.checked, 0))
            }
        }
    }

    /// Rejects every later candidate that has more operations than the best plan has now.
    pub(super) fn forbid_more_operations(&mut self) {
        self.operations_max = count_operations(&self.best_run.history);
    }

    /// Returns the smallest plan so far.
    pub(super) fn best_plan(&self) -> &Plan {
        &self.best
    }

    /// Returns the result of the smallest plan's run.
    pub(super) fn best_run(&self) -> &CheckedRun {
        &self.best_run
    }

    /// Returns the violation that every accepted plan must reproduce.
    pub(super) fn violation(&self) -> &ViolationKind {
        &self.violation
    }

    /// Applies `change` to the best plan if the result still reproduces the violation. Returns
    /// whether it does.
    pub(super) fn try_change(&mut self, change: impl FnOnce(&mut Plan)) -> bool {
        let mut plan = Plan::clone(&self.best);
        change(&mut plan);
        let digest = plan.digest();
        if let Some(is_broken) = self.results_by_digest.get(&digest) {
            // Any other known plan that reproduces the violation is larger than the best one.
            return *is_broken && digest == self.best.digest();
        }
        if self.should_stop() {
            self.has_hit_limit = true;
            return false;
        }
        let mut plan = Arc::new(plan);
        let events_max = self.events_max.min(self.options.events_max - self.events);
        let ended = self.run(&mut plan, events_max);
        self.runs += 1;
        // A change can make the plan invalid.
        let Some((checked, events)) = ended else { return false };
        self.events += events;
        let is_small =
            events <= events_max && count_operations(&checked.history) <= self.operations_max;
        let is_broken = is_small && self.violation.occurs_in(&checked);
        self.results_by_digest.insert(digest, is_broken);
        if is_broken {
            self.results_by_digest.insert(plan.digest(), true);
            (self.best, self.best_run) = (plan, checked);
        }
        is_broken
    }

    fn should_stop(&self) -> bool {
        self.runs >= self.options.runs_max
            || self.events >= self.options.events_max
            || self.time_limit.is_some_and(|(begun, limit)| now().duration_since(begun) > limit)
            || self.stop.load(Ordering::Relaxed)
    }

    /// Runs the smallest plan again to see its random parts, unless the budget is used up.
    pub(super) fn observe_best(&mut self) -> Option<ExplicitParts> {
        let bounds = Bounds { events_max: self.events_max, ..Bounds::WORKBENCH };
        let Subject::Nodes(runner) = self.subject else { return None };
        (!self.should_stop()).then(|| runner.run(&self.best, bounds, ExplicitParts::observe))?.ok()
    }

    /// Runs `pass`, and undoes its changes unless `is_better` accepts the result.
    pub(super) fn try_pass(
        &mut self,
        pass: impl FnOnce(&mut Self),
        is_better: impl Fn(&Plan) -> bool,
    ) {
        let mut before = Arc::clone(&self.best);
        pass(self);
        if !is_better(&self.best)
            && let Some((run, _)) = self.run(&mut before, self.events_max)
        {
            (self.best, self.best_run) = (before, run);
        }
    }

    /// Returns the smallest plan, and the number of runs.
    pub(super) fn into_best(self) -> (Arc<Plan>, u32) {
        (self.best, self.runs)
    }

    /// Ends the search and returns its result. `checked` is the run of `original`.
    pub(super) fn finish(self, original: &Plan, checked: &CheckedRun) -> MinimizedPlan {
        let operations = OperationCounts::from_histories(&checked.history, &self.best_run.history);
        let expect = Some(self.violation.to_expected_verdict());
        let plan = Plan { expect, ..Arc::unwrap_or_clone(self.best) };
        MinimizedPlan::from_plans(original, plan, operations, (self.runs, !self.has_hit_limit))
    }
}

#[allow(clippy::disallowed_methods, reason = "external programs run on the wall clock")]
fn now() -> Instant {
    Instant::now()
}

fn find_main_phase_start(mut world: World) -> u64 {
    world.boot();
    while world.main_phase_start_ns().is_none() && world.end().is_none() {
        world.handle_next_event();
    }
    let start_ns = world.main_phase_start_ns().unwrap_or(0);
    drop(world.stop());
    start_ns
}

/// Runs and checks a plan without a trace. Also returns its number of events, which exceeds
/// `events_max` if the run was cut off.
fn run_and_check(
    runner: &Runner,
    plan: &Arc<Plan>,
    events_max: u64,
) -> Result<(CheckedRun, u64), RunError> {
    let bounds = Bounds { events_max, ..Bounds::WORKBENCH };
    let report = runner.run(plan, bounds, World::run)?;
    let events = if report.end == End::EventStorm { events_max + 1 } else { report.events };
    Ok((check_run_without_minimizing(plan, report), events))
}
