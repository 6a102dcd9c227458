//! Searches for a schedule under which a command fails, and confirms and shrinks that schedule.

use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use squall_terminal::exit::Failure;
use squall_world::schedule::Schedule;

use super::schedules::Schedules;
use super::{CommandHunt, Conclusion, Executor, HuntResult, Progress, TestRun};
use crate::search::hunt::Limits;
use crate::search::minimize::minimize_list;
use crate::search::pool::{Job, WorkerPool};
use crate::verdict::results::RunVerdict;

/// After a failure, up to this many further runs estimate how often the command fails.
const SAMPLE_RUNS: u64 = 20;
/// Those runs may take this fraction of the time for shrinking.
const SAMPLE_ONE_IN: u32 = 3;
/// Shrinking also ends after this many runs, which is its only limit with `--runs`.
const SHRINK_RUNS_MAX: u32 = 120;
/// The hunt learns from the runs before the last of these numbers, in rounds that end at them. So
/// no schedule depends on the number of threads.
const ROUND_ENDS: [u64; 3] = [1, 13, 61];
/// A cancelled run counts as stuck if it took this many times as long as any other, and a second.
const STUCK_FACTOR: u32 = 5;

struct Search<'s> {
    hunt: &'s CommandHunt,
    executor: &'s dyn Executor,
    limits: &'s Limits,
    stop: &'s AtomicBool,
    report: &'s mut dyn FnMut(Progress<'_>),
    schedules: Schedules<'s>,
    /// The runs that have ended, and those of them that have failed.
    runs: u64,
    failed_runs: u64,
    /// The real time of the slowest run that has ended.
    longest: Duration,
}

/// The purpose of a batch of runs.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    FindFailure,
    CountFailures,
}

#[allow(clippy::disallowed_methods, reason = "a budget is real time")]
fn now() -> Instant {
    Instant::now()
}

fn has_passed(deadline: Option<Instant>) -> bool {
    deadline.is_some_and(|deadline| now() > deadline)
}

impl CommandHunt {
    /// Makes runs until one fails or a limit is reached, and then examines the failure. Run numbers
    /// start at 0. With a repeatable executor, the result does not depend on the number of threads.
    ///
    /// # Errors
    /// Fails if the executor does before a failure has been found.
    pub fn search(
        &self,
        executor: &dyn Executor,
        limits: &Limits,
        stop: &AtomicBool,
        report: &mut dyn FnMut(Progress<'_>),
    ) -> Result<HuntResult, Failure> {
        let mut search = Search {
            hunt: self,
            executor,
            limits,
            stop,
            report,
            schedules: Schedules::new(self),
            runs: 0,
            failed_runs: 0,
            longest: Duration::ZERO,
        };
        let Some(mut run) = search.find_deciding_run()? else {
            return Ok(HuntResult { conclusion: Conclusion::NoFailure, run: None });
        };

        let conclusion = match run.verdict {
            RunVerdict::Broken => search.examine(&mut run),
            RunVerdict::Unknown if search.runs > 0 => Conclusion::Stuck,
            _ => Conclusion::Untested,
        };
        Ok(HuntResult { conclusion, run: Some(run) })
    }
}

impl Search<'_> {
    fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    fn find_deciding_run(&mut self) -> Result<Option<TestRun>, Failure> {
        for end in ROUND_ENDS.into_iter().chain([u64::MAX]) {
            let numbers = self.runs..end.min(self.limits.runs.end);
            let found = self.make_runs(numbers, self.limits.deadline, Purpose::FindFailure)?;
            if found.is_some() || has_passed(self.limits.deadline) {
                return Ok(found);
            }
        }
        Ok(None)
    }

    /// Counts some runs, and returns the first that decides the verdict.
    fn make_runs(
        &mut self,
        numbers: Range<u64>,
        deadline: Option<Instant>,
        purpose: Purpose,
    ) -> Result<Option<TestRun>, Failure> {
        let schedules = self.schedules.clone();
        let executor = self.executor;
        let perform = |job: &Job<'_>| {
            // A run in real time that is killed cannot restore the files that it has changed.
            let is_cancelled =
                || executor.is_repeatable() && (job.is_cancelled() || has_passed(deadline));
            let (schedule, strategy) = schedules.of_run(job.number);
            let run = executor.run(schedule, &is_cancelled)?;

            let is_found = purpose == Purpose::FindFailure && run.verdict == RunVerdict::Broken;
            if is_found || run.verdict == RunVerdict::Unknown || has_passed(deadline) {
                job.cancel_later_jobs();
            }
            Ok::<_, Failure>((run, strategy))
        };

        let mut found = None;
        WorkerPool::new(numbers, self.limits.jobs, self.stop).run(perform, |(run, strategy)| {
            (self.report)(Progress::Run(&run, strategy));
            if self.count(&run) {
                found.get_or_insert(run);
            }
        })?;
        Ok(found)
    }

    /// Counts a run, and learns from it. Returns whether it decides the verdict.
    fn count(&mut self, run: &TestRun) -> bool {
        let is_first = self.runs == 0;
        if run.verdict == RunVerdict::Unknown {
            return is_first
                || run.real_time > STUCK_FACTOR * self.longest + Duration::from_secs(1);
        }
        let has_failed = run.verdict == RunVerdict::Broken;
        self.runs += 1;
        self.failed_runs += u64::from(has_failed);
        self.longest = self.longest.max(run.real_time);

        if is_first || !has_failed && ROUND_ENDS.iter().any(|end| self.runs <= *end) {
            self.schedules.learn(run);
        }
        has_failed || is_first && run.verdict != RunVerdict::Held
    }

    /// Finds out how often the command fails, and whether the schedule is the cause.
    fn examine(&mut self, found: &mut TestRun) -> Conclusion {
        let passed_before = self.runs - 1;

        // If the first run has failed, the rest of the budget may show a pass.
        let sample_end = self.hunt.shrink_time.and_then(|it| now().checked_add(it / SAMPLE_ONE_IN));
        let deadline = sample_end.max(self.limits.deadline.filter(|_| passed_before == 0));
        // An error in these runs must not lose the failure.
        self.make_runs(self.runs..self.runs + SAMPLE_RUNS, deadline, Purpose::CountFailures).ok();

        let passed_runs = self.runs - self.failed_runs;
        if self.is_stopped() {
            Conclusion::Flaky
        } else if passed_runs == 0 {
            Conclusion::AlwaysFails
        } else if self.executor.is_repeatable() {
            self.confirm_and_shrink(found)
        } else if passed_before == 1 && passed_runs == 1 {
            Conclusion::OnlyFirstPasses
        } else {
            Conclusion::Flaky
        }
    }

    fn confirm_and_shrink(&mut self, best: &mut TestRun) -> Conclusion {
        (self.report)(Progress::Shrinking);
        best.schedule.delays = Some(best.delays.clone());
        let again = self.executor.run(best.schedule.clone(), &|| self.is_stopped());
        if again.is_ok_and(|run| run.failure.is_none()) && !self.is_stopped() {
            return Conclusion::NotReproduced;
        }
        if self.hunt.shrinks && self.shrink(best) { Conclusion::Minimal } else { Conclusion::Flaky }
    }

    /// Removes variations and delays from a run. Returns whether it has tried to remove each one.
    fn shrink(&self, best: &mut TestRun) -> bool {
        let deadline = self.hunt.shrink_time.and_then(|time| now().checked_add(time));
        let is_late = || self.is_stopped() || has_passed(deadline);
        let mut runs_left = SHRINK_RUNS_MAX;
        let mut try_change = |best: &mut TestRun, change: &dyn Fn(&mut Schedule)| {
            if runs_left == 0 || is_late() {
                return false;
            }
            runs_left -= 1;
            let mut schedule = best.schedule.clone();
            change(&mut schedule);
            let run = self.executor.run(schedule, &is_late).ok();
            let is_alike = |run: &TestRun| run.failure == best.failure && !is_late();
            run.filter(is_alike).map(|run| *best = run).is_some()
        };

        minimize_list(best.schedule.variations.clone(), |rest| {
            try_change(best, &|schedule| schedule.variations = rest.to_vec())
        });
        let delays = best.delays.clone();
        minimize_list(delays.iter().collect(), |rest| {
            try_change(best, &|it| it.delays = Some(rest.iter().copied().cloned().collect()))
        });

        best.schedule.delays = Some(best.delays.clone());
        runs_left > 0 && !is_late()
    }
}
