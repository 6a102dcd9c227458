//! The two loops of a hunt on servers, and the confirmation of a finding.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use squall_terminal::exit::Failure;
use squall_world::Plan;
use squall_world::faults::Family;
use squall_world::real::{CHECK_CRASHED, CHECK_FAILED, TEST_ERROR};

use super::explorer::{Candidate, Coverage, Explorer};
use super::shapes::restarts;
use super::strategy::{BLOCK_RUNS, Strategy};
use super::{Executor, ServerHunt, ServerRun};
use crate::plan::server_faults::{LEADER_SUFFIX, POWER, TORN_WRITE, family};
use crate::search::hunt::{DismissalReason, HuntRun, Limits};
use crate::search::minimize::{ViolationKind, shrink_on_servers};
use crate::search::pool::{Job, WorkerPool};
use crate::verdict::fault_spans::fault_name;
use crate::verdict::results::RunVerdict;

/// Most clusters recover within this time, or the second after a restart. Most runs try it first.
const SHORT_RECOVERY_MS: [u64; 2] = [1_000, 4_000];
/// A check must still fail after this long, because a job queue may redeliver its work that late.
const GENEROUS_RECOVERY_MS: u64 = 330_000;
/// Rounds grow to this size, which also limits the useful number of threads.
const ROUND_RUNS_MAX: u64 = 32;

/// One result of a search.
#[derive(Debug)]
#[non_exhaustive]
pub struct SearchedRun {
    /// The run.
    pub run: ServerRun,
    /// Its number and statistics.
    pub summary: HuntRun,
    /// The behaviors of all runs so far.
    pub coverage: Coverage,
    /// The origin of its plan.
    pub strategy: Strategy,
}

#[allow(clippy::disallowed_methods, reason = "a budget is real time")]
fn now() -> Instant {
    Instant::now()
}

impl ServerRun {
    fn has_finding(&self, code: &str) -> bool {
        self.checked.findings.iter().any(|(finding, _)| finding.code == code)
    }

    fn ends_search(&self) -> bool {
        self.has_failed() || self.has_finding(CHECK_CRASHED) || self.has_finding(TEST_ERROR)
    }

    /// Returns whether this run has the same kind of violation as another.
    #[must_use]
    pub fn fails_like(&self, other: &Self) -> bool {
        ViolationKind::from_failed_run(&other.plan, &other.checked)
            .is_some_and(|violation| violation.occurs_in(&self.checked))
    }
}

impl SearchedRun {
    fn new(number: u64, run: ServerRun) -> Self {
        let summary = HuntRun::from_checked(number, &run.plan, &run.checked);
        Self { run, summary, coverage: Coverage::default(), strategy: Strategy::FullLength }
    }
}

impl ServerHunt {
    /// Passes runs to `each` in order, until one fails or a limit is reached. With a repeatable
    /// executor, the runs do not depend on the number of threads.
    ///
    /// # Errors
    /// Fails if the executor does.
    pub fn search(
        &self,
        executor: &dyn Executor,
        limits: &Limits,
        stop: &AtomicBool,
        each: &mut dyn FnMut(SearchedRun),
    ) -> Result<(), Failure> {
        let result = match executor.is_repeatable() {
            true => self.search_in_rounds(executor, limits, stop, each),
            false => self.search_in_real_time(executor, limits, stop, each),
        };
        if stop.load(Ordering::Relaxed) { Ok(()) } else { result }
    }

    /// Makes one run at a time, until the next would exceed the budget.
    fn search_in_real_time(
        &self,
        executor: &dyn Executor,
        limits: &Limits,
        stop: &AtomicBool,
        each: &mut dyn FnMut(SearchedRun),
    ) -> Result<(), Failure> {
        for number in limits.runs.clone().take_while(|_| !stop.load(Ordering::Relaxed)) {
            let begun = now();
            let run = executor.run(self.full_length_plan(executor, number), &[])?;
            let is_last = run.ends_search();
            each(SearchedRun::new(number, run));
            if is_last || limits.deadline.is_some_and(|it| now() + (now() - begun) > it) {
                break;
            }
        }
        Ok(())
    }

    /// All plans of a round are chosen before any of them runs.
    fn search_in_rounds(
        &self,
        executor: &dyn Executor,
        limits: &Limits,
        stop: &AtomicBool,
        each: &mut dyn FnMut(SearchedRun),
    ) -> Result<(), Failure> {
        let is_late = || limits.deadline.is_some_and(|deadline| now() > deadline);
        let mut explorer = Explorer::new(self, executor);
        let mut first = limits.runs.start;
        let mut is_over = false;
        while first < limits.runs.end && !is_over && !stop.load(Ordering::Relaxed) {
            let size = (first / 4 + 1).next_power_of_two().clamp(BLOCK_RUNS, ROUND_RUNS_MAX);
            let end = limits.runs.end.min((first + 1).next_multiple_of(size));
            let candidates: Vec<_> = (first..end).map(|it| explorer.candidate(it)).collect();
            let run = |job: &Job<'_>| {
                let result = self.judge(executor, first + job.number, &candidates[job.index()])?;
                if result.run.ends_search() || is_late() {
                    job.cancel_later_jobs();
                }
                // An interrupted run has no verdict.
                Ok::<_, Failure>((!stop.load(Ordering::Relaxed)).then_some((job.index(), result)))
            };
            WorkerPool::new(0..end - first, limits.jobs, stop).run(run, |finished| {
                let Some((index, result)) = finished else { return };
                explorer.learn(&candidates[index], &result.run);
                is_over |= result.run.ends_search() || is_late();
                let strategy = candidates[index].strategy;
                each(SearchedRun { coverage: explorer.coverage, strategy, ..result });
            })?;
            first = end;
        }
        Ok(())
    }

    /// Runs a plan with longer and longer recovery times, until it passes or must count as failed.
    fn judge(
        &self,
        executor: &dyn Executor,
        number: u64,
        candidate: &Candidate,
    ) -> Result<SearchedRun, Failure> {
        let Candidate { plan, branch_times_us, .. } = candidate;
        let mut hurried = plan.clone();
        // Some runs wait longer, because late work can also do damage.
        if !self.has_fixed_length && number % (BLOCK_RUNS + 1) != 1 {
            let has_restart = plan.events.iter().any(|event| restarts(&event.what));
            let short_ms = SHORT_RECOVERY_MS[usize::from(has_restart)];
            hurried.phases.recovery_ms = plan.phases.recovery_ms.min(short_ms);
        }
        let mut run = executor.run(hurried, branch_times_us)?;
        let is_doubtful = run.has_failed() || run.checked.word == RunVerdict::Unknown;
        // No amount of time excuses a crash or a failed assertion.
        let is_definite = !run.checked.exits.is_empty()
            || run.checked.findings.iter().any(|(it, _)| it.is_assertion());
        if is_definite && run.plan.phases != plan.phases {
            let patient = executor.run(plan.clone(), &[])?;
            return Ok(SearchedRun::new(number, if patient.has_failed() { patient } else { run }));
        } else if is_doubtful && run.plan.phases != plan.phases {
            run = executor.run(plan.clone(), &[plan.phases.main_ms * 1_000])?;
        }
        let Some(recovered) = self.wait_for_late_recovery(executor, &run)? else {
            return Ok(SearchedRun::new(number, run));
        };
        let mut result = SearchedRun::new(number, recovered);
        result.summary.doubt = Some(DismissalReason::SlowRecovery);
        Ok(result)
    }

    /// If a run's check has failed only because it came too early, returns the run that shows that.
    fn wait_for_late_recovery(
        &self,
        executor: &dyn Executor,
        run: &ServerRun,
    ) -> Result<Option<ServerRun>, Failure> {
        let may_be_early = run.has_finding(CHECK_FAILED) || run.has_finding(CHECK_CRASHED);
        if self.has_fixed_recovery || !executor.is_repeatable() || !may_be_early {
            return Ok(None);
        }
        let mut plan = Plan::clone(&run.plan);
        plan.phases.recovery_ms = GENEROUS_RECOVERY_MS;
        Ok(Some(executor.run(plan, &[])?).filter(|run| !run.ends_search()))
    }

    /// Returns the smallest run found that fails in the same way, and whether shrinking was cut
    /// short by `time_limit` or `stop`.
    pub fn shrink(
        &self,
        executor: &dyn Executor,
        found: ServerRun,
        time_limit: Option<Duration>,
        stop: &AtomicBool,
    ) -> (ServerRun, bool) {
        let mut original = Plan::clone(&found.plan);
        let shrink =
            |run| shrink_on_servers(executor, run, &|it| self.trim_load(it), time_limit, stop);
        let (shrunk, is_cut_short) = shrink(found);
        let is_confirmed = *shrunk.plan == original
            || matches!(self.wait_for_late_recovery(executor, &shrunk), Ok(None))
            || stop.load(Ordering::Relaxed);
        // Otherwise the violation has turned into a slow recovery, so every try must wait for that.
        original.phases.recovery_ms = GENEROUS_RECOVERY_MS;
        match (!is_confirmed).then(|| executor.run(original, &[])) {
            Some(Ok(found)) if found.has_failed() => shrink(found),
            _ => (shrunk, is_cut_short),
        }
    }

    /// Returns the run of an earlier finding if it still fails, and needs only the faults and
    /// variations of this hunt.
    pub fn recheck(&self, executor: &dyn Executor, plan: Plan) -> Option<ServerRun> {
        let plain = |name: &str| name.trim_end_matches(LEADER_SUFFIX).to_owned();
        let is_hunted = |event| {
            let name = plain(&fault_name(&plan, event));
            // Shrinking may have turned a power loss into a kill.
            self.faults.iter().any(|fault| plain(fault) == name)
                || family(&name) == Family::Crash && name != TORN_WRITE && self.has_fault(POWER)
        };
        let applies = plan.events.iter().all(is_hunted)
            && plan.variations().iter().all(|variation| self.variations.contains(variation));
        let run = applies.then(|| executor.run(plan, &[]))?.ok().filter(ServerRun::has_failed)?;
        matches!(self.wait_for_late_recovery(executor, &run), Ok(None)).then_some(run)
    }
}
