//! The two loops of a hunt on servers.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use squall_history::Kind;
use squall_terminal::exit::Failure;
use squall_world::real::{CHECK_CRASHED, DRIVER_RUNS, REFUSES_WRITES, REJECTED_WRITES, TEST_ERROR};

use super::burst_sizes::BurstSizes;
use super::chains::Chain;
use super::confirmation::compare_without_faults;
use super::explorer::{Coverage, Explorer};
use super::strategy::{BLOCK_RUNS, Strategy};
use super::{Executor, ServerHunt, ServerRun};
use crate::search::hunt::{HuntRun, Limits};
use crate::search::minimize::ViolationKind;
use crate::search::pool::{Job, WorkerPool};
use crate::verdict::results::RunVerdict;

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
pub(super) fn now() -> Instant {
    Instant::now()
}

impl ServerRun {
    pub(super) fn has_finding(&self, code: &str) -> bool {
        self.checked.findings.iter().any(|(finding, _)| finding.code == code)
    }

    /// Returns whether its check or a driver could not be run, which ends a search.
    #[must_use]
    pub fn has_error_in_test(&self) -> bool {
        self.has_finding(CHECK_CRASHED) || self.has_finding(TEST_ERROR)
    }

    /// Returns whether it has no finding, although all its requests have failed. Faults would add
    /// nothing to such a run.
    #[must_use]
    pub fn has_no_success(&self) -> bool {
        let events = self.checked.history.events.iter();
        let mut results =
            events.filter(|event| event.process.is_client() && event.kind != Kind::Invoke);
        !self.has_failed()
            && !self.checked.goals.contains_key(DRIVER_RUNS)
            && results.clone().next().is_some()
            && results.all(|event| event.kind != Kind::Ok)
    }

    /// Returns whether it has no violation and no drivers, but one of its final writes has failed.
    #[must_use]
    pub fn has_refused_final_write(&self) -> bool {
        !self.has_failed()
            && !self.checked.goals.contains_key(DRIVER_RUNS)
            && self.has_finding(REFUSES_WRITES)
    }

    /// Returns whether it has no violation, and every write has been rejected with a 4xx status.
    #[must_use]
    pub fn has_only_rejected_writes(&self) -> bool {
        self.has_refused_final_write() && self.checked.goals.contains_key(REJECTED_WRITES)
    }

    /// Returns whether this run has the same kind of violation as another.
    #[must_use]
    pub fn fails_like(&self, other: &Self) -> bool {
        ViolationKind::from_failed_run(&other.plan, &other.checked)
            .is_some_and(|violation| violation.occurs_in(&self.checked))
    }
}

impl SearchedRun {
    pub(super) fn new(number: u64, run: ServerRun) -> Self {
        let summary = HuntRun::from_checked(number, &run.plan, &run.checked);
        Self { run, summary, coverage: Coverage::default(), strategy: Strategy::FullLength }
    }
}

impl ServerHunt {
    /// Passes runs to `each` in order, until one fails or a limit is reached. With a repeatable
    /// executor, the runs do not depend on the number of threads, unless a deadline shortens
    /// bursts.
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
            let run = compare_without_faults(executor, run)?;
            let is_trial = number == limits.runs.start;
            let is_last = self.ends_search(&run) || is_trial && run.has_no_success();
            let mut result = SearchedRun::new(number, run);
            if stop.load(Ordering::Relaxed) {
                // An interrupted run may not have reached its check, so it has not held.
                result.summary.verdict = result.run.checked.verdict;
            }
            each(result);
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
        let sizes = BurstSizes::new(self, executor, limits.deadline);
        let mut first = limits.runs.start;
        let mut is_over = false;
        while first < limits.runs.end && !is_over && !stop.load(Ordering::Relaxed) {
            let size = (first / 4 + 1).next_power_of_two().clamp(BLOCK_RUNS, ROUND_RUNS_MAX);
            let end = limits.runs.end.min((first + 1).next_multiple_of(size));
            let end = end.min(first.saturating_add(explorer.lookahead()));
            let candidates: Vec<_> = (first..end).map(|it| explorer.candidate(it)).collect();

            let mut alone = Vec::from_iter(0..candidates.len());
            let mut failed_chain = None;
            let has_snapshots = candidates[0].plan.knobs.servers.engine.is_none();
            if let Some(chain) =
                Chain::join(&candidates).filter(|_| self.is_brief && !has_snapshots)
            {
                // Like most runs, it begins with a short recovery time.
                let mut result = sizes.judge(0, &chain.candidate)?;
                result.summary.number = first;
                if result.run.checked.verdict == RunVerdict::Held {
                    chain.split(&mut result.run, |at, run| explorer.learn(&candidates[at], run));
                    alone.retain(|index| !chain.contains(*index));
                    each(SearchedRun { coverage: explorer.coverage, ..result });
                } else if self.ends_search(&result.run) && !stop.load(Ordering::Relaxed) {
                    failed_chain = Some(result);
                }
            }

            let run = |job: &Job<'_>| {
                let index = alone[job.index()];
                let result = sizes.judge(first + index as u64, &candidates[index])?;
                if self.ends_search(&result.run) || is_late() {
                    job.cancel_later_jobs();
                }
                // An interrupted run has no verdict.
                Ok::<_, Failure>((!stop.load(Ordering::Relaxed)).then_some((index, result)))
            };
            WorkerPool::new(0..alone.len() as u64, limits.jobs, stop).run(run, |finished| {
                let Some((index, result)) = finished else { return };
                // The signals of a shortened burst do not belong to its candidate's plan.
                if result.run.plan.ops.from == candidates[index].plan.ops.from {
                    explorer.learn(&candidates[index], &result.run);
                }
                is_over |= self.ends_search(&result.run) || is_late();
                let strategy = candidates[index].strategy;
                each(SearchedRun { coverage: explorer.coverage, strategy, ..result });
            })?;
            if let Some(result) = failed_chain.filter(|_| !is_over) {
                each(result);
                break;
            }
            first = end;
        }
        Ok(())
    }

    pub(super) fn ends_search(&self, run: &ServerRun) -> bool {
        run.has_error_in_test()
            || run.has_failed() && !self.keeps_going && self.find_acceptance(run).is_none()
    }
}
