//! Searches for a schedule under which a command fails, and confirms and shrinks that schedule.

use std::ops::Range;
use std::time::{Duration, Instant};

use squall_servers::command::{Ending, Schedule};
use squall_terminal::exit::Failure;
use squall_terminal::out::{StatusLine, pluralize};
use squall_terminal::stop;
use squall_workbench::{Job, RunVerdict, WorkerPool, minimize_list};
use squall_world::variations::Variation;

use super::report::Report;
use super::runner::{Run, Runner, RunnerError, has_passed};
use super::schedules::Schedules;
use crate::cli::TestArgs;
use crate::cli::hunt::HuntArgs;
use crate::servers::variations;
use crate::test::{parse_integer, parse_seconds_as_ms, parse_seed_flag, random_seed};

const RUNS_MAX: u64 = 1 << 48;
/// After a failure, up to this many further runs estimate how often the command fails.
const SAMPLE_RUNS: u64 = 20;
/// Shrinking may take a quarter of the budget, or at least this long, and the sample a third of
/// that.
const SHRINK_TIME_MIN: Duration = Duration::from_secs(15);
/// Shrinking also ends after this many runs, which is its only limit with `--runs`.
const SHRINK_RUNS_MAX: u32 = 120;
/// The hunt learns from the runs before the last of these numbers, in rounds that end at them.
const ROUND_ENDS: [u64; 2] = [13, 61];

pub(super) struct Search {
    is_hunt: bool,
    seed: u64,
    variations: Vec<Variation>,
    runs: u64,
    /// `None` if the number of runs is given.
    budget: Option<Duration>,
    jobs: Option<usize>,
    shrinks: bool,
}

struct Hunt<'a> {
    search: &'a Search,
    runner: &'a Runner,
    report: Report,
    begun: Instant,
    jobs: usize,
    schedules: Schedules,
}

impl Search {
    pub(super) fn from_args(args: &TestArgs, hunt: Option<&HuntArgs>) -> Result<Self, Failure> {
        let runs = hunt.and_then(|it| it.runs.as_deref());
        let runs = runs.map(|it| parse_integer("--runs", it, 1..RUNS_MAX)).transpose()?;
        let budget = hunt.and_then(|it| it.budget.as_deref()).unwrap_or("60");
        let budget = Duration::from_millis(parse_seconds_as_ms("--budget", budget, 1)?);
        let seed = args.seed.as_deref().map(|it| parse_seed_flag("--seed", it)).transpose()?;
        let jobs = args.jobs.as_deref().map(|it| parse_integer("--jobs", it, 1..1_025));
        let list = hunt.and_then(|it| it.variations.as_deref());
        Ok(Self {
            is_hunt: hunt.is_some(),
            seed: seed.unwrap_or_else(|| if runs.is_some() { 0 } else { random_seed() }),
            variations: variations::parse(list, Variation::OF_COMMANDS)?,
            runs: runs.unwrap_or(RUNS_MAX),
            budget: runs.is_none().then_some(budget),
            jobs: jobs.transpose()?.and_then(|jobs| jobs.try_into().ok()),
            shrinks: !args.no_shrink,
        })
    }

    pub(super) fn run(&self, runner: &Runner) -> Result<Report, RunnerError> {
        let mut report = Report::new(runner, if self.is_hunt { "hunt" } else { "test" }, self.seed);
        let mut schedules = Schedules::default();
        schedules.seed = self.seed;
        schedules.variations.clone_from(&self.variations);
        if !self.is_hunt {
            let run = runner.run(schedules.draw(self.seed), None)?;
            run.check_environment()?;
            report.tally.count(&run);
            if run.failure().is_some() && runner.is_simulated {
                "squall hunt --command shows whether the schedule or the simulation is the cause."
                    .clone_into(&mut report.conclusion);
            }
            report.set_run(run);
            return Ok(report);
        }
        // Real runs would compete for ports and temporary files.
        let cores = std::thread::available_parallelism().ok().filter(|_| runner.is_simulated);
        let mut hunt = Hunt {
            search: self,
            runner,
            report,
            begun: Instant::now(),
            jobs: self.jobs.unwrap_or(cores.map_or(1, Into::into)),
            schedules,
        };
        hunt.run()?;
        Ok(hunt.report)
    }

    /// Returns the end of a step after the search, which gets one part of the time for shrinking.
    fn follow_up_deadline(&self, parts: u32) -> Option<Instant> {
        Instant::now().checked_add(SHRINK_TIME_MIN.max(self.budget? / 4) / parts)
    }
}

impl Hunt<'_> {
    fn run(&mut self) -> Result<(), RunnerError> {
        // The first run is alone, because it may fill a cache.
        let first = self.runner.run(self.schedules.of_run(0), self.deadline())?;
        self.report.tally.count(&first);
        self.schedules.learn(&first);
        match first.verdict() {
            RunVerdict::Held => {}
            RunVerdict::Broken => return self.examine(first),
            _ => {
                self.report.set_run(first);
                return Ok(());
            }
        }
        while let Some(found) = self.find_failure()? {
            if found.failure().is_none() {
                self.report.set_run(found);
                "One run took far longer than all others, and had not ended when the budget did. \
                 To make that a failure, lower --time-limit."
                    .clone_into(&mut self.report.conclusion);
                break;
            } else if self.jobs == 1 || !self.runner.is_simulated || self.recurs(&found)? {
                return self.examine(found);
            }
            self.report.warnings.push(format!(
                "{} once, but not when that run was repeated alone; the hunt continued with \
                 --jobs 1, in case parallel runs share a file",
                found.failure().unwrap_or_default()
            ));
            self.report.tally.failed_runs -= 1;
            self.jobs = 1;
        }
        Ok(())
    }

    fn deadline(&self) -> Option<Instant> {
        self.begun.checked_add(self.search.budget?)
    }

    fn find_failure(&mut self) -> Result<Option<Run>, RunnerError> {
        for end in ROUND_ENDS.into_iter().chain([RUNS_MAX]) {
            let numbers = self.report.tally.runs..end.min(self.search.runs);
            if let Some(found) = self.make_runs(numbers, self.deadline(), true)? {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    /// Counts some runs, and returns the first that fails.
    fn make_runs(
        &mut self,
        numbers: Range<u64>,
        deadline: Option<Instant>,
        stops_at_failure: bool,
    ) -> Result<Option<Run>, RunnerError> {
        let schedules = self.schedules.clone();
        let tally = &mut self.report.tally;
        let mut status = StatusLine::new();
        let mut found = None;
        let perform = |job: &Job<'_>| {
            let gives_up = || job.is_cancelled() || has_passed(deadline);
            let schedule = schedules.of_run(job.number);
            let mut run =
                self.runner.run_on_clock(self.runner.is_simulated, schedule, &gives_up)?;
            if run.verdict() == RunVerdict::Held {
                // Many results may have to wait for a slow run.
                run.text = String::new();
                run.result.output = Vec::new();
            }
            if run.result.ending == Ending::Cancelled || stops_at_failure && run.failure().is_some()
            {
                job.cancel_later_jobs();
            }
            Ok::<_, RunnerError>(run)
        };
        WorkerPool::new(numbers, self.jobs, stop::flag()).run(perform, |run| {
            tally.count(&run);
            let seconds = self.begun.elapsed().as_secs();
            status.set(&format!("{seconds} s: {}", pluralize(tally.runs, "run")));
            if run.failure().is_some() || tally.is_stuck(&run) {
                found.get_or_insert(run);
            } else if ROUND_ENDS.iter().any(|end| tally.runs <= *end) {
                self.schedules.learn(&run);
            }
        })?;
        Ok(found)
    }

    fn recurs(&self, run: &Run) -> Result<bool, RunnerError> {
        let again = self.runner.run(run.schedule.clone(), None)?;
        Ok(again.failure().is_some() || stop::is_requested())
    }

    /// Finds out how often the command fails, and whether the schedule is the cause.
    fn examine(&mut self, mut found: Run) -> Result<(), RunnerError> {
        let next = self.report.tally.runs;
        let is_first = next == 1;
        let deadline = self.search.follow_up_deadline(3).max(self.deadline().filter(|_| is_first));
        // An error in these runs must not lose the failure.
        self.make_runs(next..next + SAMPLE_RUNS, deadline, false).ok();
        let passed_runs = self.report.tally.runs - self.report.tally.failed_runs;
        let mut doubt = None;
        if stop::is_requested() {
            // The failure is reported as it is.
        } else if passed_runs == 0 {
            found.check_environment()?;
            doubt = self.compare_with_real_time(&found)?;
        } else if self.runner.is_simulated {
            if !is_first && self.runner.run(self.schedules.of_run(0), None)?.failure().is_some() {
                doubt = Some(
                    "The first run passed, but now fails too, so the command depends on a file \
                     that an earlier run has changed. Keep such files in $TMPDIR.",
                );
            } else if !self.shrink(&mut found)? {
                doubt = Some(
                    "The same schedule passed when it was repeated, so the command depends on \
                     something outside the simulation, such as a file that it changes.",
                );
            }
        } else if next == 2 && passed_runs == 1 {
            let text = "only the first run passed; does the command leave a file behind?";
            self.report.warnings.push(text.to_owned());
        }
        self.report.set_run(found);
        if let Some(doubt) = doubt {
            self.report.verdict = RunVerdict::Unknown;
            doubt.clone_into(&mut self.report.conclusion);
        }
        Ok(())
    }

    /// Returns the reason to doubt a failure that every run has had, if there is one.
    fn compare_with_real_time(&mut self, found: &Run) -> Result<Option<&'static str>, RunnerError> {
        if !self.runner.is_simulated {
            "The command fails every time.".clone_into(&mut self.report.conclusion);
            return Ok(None);
        }
        let mut status = StatusLine::new();
        status.set("every run has failed; running the command outside the simulation");
        let is_hung = !matches!(found.result.ending, Ending::Exited(_));
        let deadline = is_hung.then(|| Instant::now() + SHRINK_TIME_MIN);
        let real =
            self.runner.run_on_clock(false, Schedule::default(), &|| has_passed(deadline))?;
        real.check_environment()?;
        "The command fails every time, also outside the simulation."
            .clone_into(&mut self.report.conclusion);
        Ok(match real.verdict() {
            RunVerdict::Broken => None,
            RunVerdict::Unknown if is_hung => Some(
                "No simulated run has ended, nor has one outside the simulation within 15 s. If \
                 the command is only slow, raise --time-limit.",
            ),
            _ => Some(
                "Every simulated run has failed, but one outside the simulation did not. The \
                 command may need something that the simulation lacks, such as a server on this \
                 computer. To repeat it in real time, add --clock wall.",
            ),
        })
    }

    /// Removes variations and delays from a run. Returns whether its failure recurs at all.
    fn shrink(&mut self, best: &mut Run) -> Result<bool, RunnerError> {
        let mut status = StatusLine::new();
        status.set("found a failure; shrinking it");
        best.schedule.delays = Some(best.result.delays.clone());
        if !self.recurs(best)? {
            return Ok(false);
        } else if !self.search.shrinks {
            return Ok(true);
        }
        let deadline = self.search.follow_up_deadline(1);
        let is_late = || stop::is_requested() || has_passed(deadline);
        let mut runs_left = SHRINK_RUNS_MAX;
        let mut try_change = |best: &mut Run, change: &dyn Fn(&mut Schedule)| {
            if runs_left == 0 || is_late() {
                return false;
            }
            runs_left -= 1;
            let mut schedule = best.schedule.clone();
            change(&mut schedule);
            let run = self.runner.run(schedule, deadline).ok();
            let is_alike = |run: &Run| run.failure() == best.failure() && !is_late();
            run.filter(is_alike).map(|run| *best = run).is_some()
        };
        minimize_list(best.schedule.variations.clone(), |rest| {
            try_change(best, &|schedule| schedule.variations = rest.to_vec())
        });
        let delays = best.result.delays.clone();
        minimize_list(delays.iter().collect(), |rest| {
            try_change(best, &|it| it.delays = Some(rest.iter().copied().cloned().collect()))
        });
        best.schedule.delays = Some(best.result.delays.clone());
        self.report.is_minimal = runs_left > 0 && !is_late();
        Ok(true)
    }
}
