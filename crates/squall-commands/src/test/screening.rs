//! Runs the seeds of several tests at once, on all cores and with shared launchers.
//!
//! A screening only establishes which seeds pass. The first one that does not is run again with
//! ordinary processes, so a failure and its report depend neither on launchers nor on threads.

use std::fs;
use std::sync::{Arc, OnceLock};

use squall_terminal::exit::Failure;
use squall_terminal::stop;
use squall_workbench::{
    CheckedRun, Job, RunVerdict, SavedRunDir, SharedLaunchers, Store, WorkerPool, check_run,
};
use squall_world::Plan;

use super::{DecidingRun, INPUTS_DIR, TestRequest, random_seed, run_dir_name, save_results};
use crate::cli::TestArgs;
use crate::search_limits::parse_jobs;

/// Tests whose seeds have run, in order, up to the first that did not pass.
#[non_exhaustive]
pub struct ScreenedTests<'a> {
    tests: &'a [TestArgs],
    /// The request of each test whose clock has been selected.
    requests: Vec<OnceLock<Result<TestRequest, Failure>>>,
    /// The number of tests at the start whose seeds have all passed.
    passed: usize,
    /// The seed of the next test that did not pass.
    suspect: Option<u64>,
    /// The last seed of the first test.
    main_run: OnceLock<RecordedRun>,
}

/// A run whose directory is incomplete.
struct RecordedRun {
    plan: Arc<Plan>,
    dir: SavedRunDir,
    checked: CheckedRun,
}

impl<'a> ScreenedTests<'a> {
    /// Screens the tests. Without [`SharedLaunchers`], it runs nothing.
    ///
    /// # Errors
    /// If the arguments are invalid.
    pub fn run(tests: &'a [TestArgs]) -> Result<Self, Failure> {
        stop::install_handler();
        let requests = tests.iter().map(|_| OnceLock::new()).collect();
        let mut this =
            Self { tests, requests, passed: 0, suspect: None, main_run: OnceLock::new() };
        if SharedLaunchers::pool().is_none() {
            return Ok(this);
        }

        // Each run has its test, its seed, and whether that is the test's last.
        let mut runs = Vec::new();
        for (test, args) in tests.iter().enumerate() {
            let request = TestRequest::from_args(args)?;
            let one = request.seed.unwrap_or_else(random_seed);
            let seeds = request.seeds.unwrap_or(one..one.saturating_add(1));
            runs.extend(seeds.clone().map(|seed| (test, seed, seed + 1 == seeds.end)));
        }

        let screen = |job: &Job<'_>| {
            let (test, seed, is_last) = runs[job.index()];
            if this.passes(test, seed, test == 0 && is_last) { Ok(job.index()) } else { Err(()) }
        };
        let mut count = 0;
        let pool = WorkerPool::new(0..runs.len() as u64, parse_jobs(None)?, stop::flag());
        pool.run(screen, |index| count += usize::from(index == count)).ok();

        this.passed = runs.get(count).map_or(tests.len(), |(test, ..)| *test);
        this.suspect = runs.get(count).map(|(_, seed, _)| *seed);
        Ok(this)
    }

    /// Returns whether all seeds of a test are known to pass.
    #[must_use]
    pub const fn has_passed(&self, test: usize) -> bool {
        test < self.passed
    }

    /// Returns the result of [`DecidingRun::find`] for a test.
    ///
    /// # Errors
    /// If the program cannot be run, or the run cannot be saved.
    pub fn deciding_run(&mut self, test: usize) -> Result<DecidingRun, Failure> {
        if test == 0
            && self.has_passed(test)
            && let Some(RecordedRun { plan, dir, checked }) = self.main_run.take()
        {
            save_results(&plan, &dir, &checked)?;
            return Ok(DecidingRun::from_finding(plan, checked, dir.path));
        }

        let selected = self.requests[test].take();
        let mut request = selected.unwrap_or_else(|| TestRequest::for_check(&self.tests[test]))?;
        if test == self.passed
            && let Some(seed) = self.suspect
        {
            let run = request.run_and_save(&|request| request.generate_plan(seed))?;
            if run.judged.verdict != RunVerdict::Held || !request.timing.is_virtual() {
                return Ok(run);
            }

            // The program passes only with ordinary processes, or has a warning in every run.
            SharedLaunchers::disable();
            if request.seeds.is_none() {
                return Ok(run);
            }
        }
        DecidingRun::find_for_request(request, None)
    }

    fn passes(&self, test: usize, seed: u64, is_recorded: bool) -> bool {
        let request = self.requests[test].get_or_init(|| TestRequest::for_check(&self.tests[test]));
        let Ok(request) = request else { return false };
        let plan = Arc::new(request.generate_plan(seed));
        if !is_recorded {
            let report = SharedLaunchers::try_run(&plan);
            return report.is_some_and(|it| check_run(&plan, it).verdict == RunVerdict::Held);
        }

        // An error recurs in the ordinary run, which reports it.
        let Ok(dir) = Store::new(&request.store).create_run(&plan.workload, &run_dir_name()) else {
            return false;
        };
        let Some(checked) = record(&plan, &dir).filter(|it| it.verdict == RunVerdict::Held) else {
            dir.abandon();
            return false;
        };
        self.main_run.set(RecordedRun { plan, dir, checked }).is_ok()
    }
}

fn record(plan: &Arc<Plan>, dir: &SavedRunDir) -> Option<CheckedRun> {
    let inputs = dir.path.join(INPUTS_DIR);
    fs::create_dir(&inputs).ok()?;
    dir.write_plan(plan).ok()?;

    let logs = dir.node_log_dir().ok()?;
    let report = SharedLaunchers::try_record(plan, dir.create_trace().ok()?, &logs, &inputs)?;
    report.trace_error.is_none().then(|| check_run(plan, report))
}

impl Drop for ScreenedTests<'_> {
    fn drop(&mut self) {
        if let Some(unused) = self.main_run.take() {
            unused.dir.abandon();
        }
    }
}

impl std::fmt::Debug for ScreenedTests<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ScreenedTests").field("passed", &self.passed).finish_non_exhaustive()
    }
}
