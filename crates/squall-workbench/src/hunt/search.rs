//! Distributes the runs of a hunt over threads.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{Sender, channel};
use std::thread;
use std::time::Instant;

use super::{DismissalReason, Hunt, HuntRun};
use crate::run::RunError;
use crate::runner::Runner;

/// The extent of a search.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Limits {
    /// The numbers of the runs.
    pub runs: Range<u64>,
    /// The time at which the runs in progress are given up, except for the first.
    pub deadline: Option<Instant>,
    /// The number of threads.
    pub jobs: usize,
}

impl Limits {
    /// Creates the limits of a search.
    #[must_use]
    pub const fn new(runs: Range<u64>, deadline: Option<Instant>, jobs: usize) -> Self {
        Self { runs, deadline, jobs }
    }
}

impl Hunt {
    /// Performs runs until one has a finding or needs real time, a limit is reached, or `stop` is
    /// set. Passes them to `each` in order, so the last is the failing run with the lowest number.
    ///
    /// # Errors
    /// If the nodes cannot be run.
    pub fn search(
        &self,
        limits: &Limits,
        stop: &AtomicBool,
        mut each: impl FnMut(HuntRun),
    ) -> Result<(), RunError> {
        let (next, end) = (AtomicU64::new(limits.runs.start), AtomicU64::new(limits.runs.end));
        let work = |runner: &Runner, results: Sender<Result<HuntRun, RunError>>| {
            loop {
                let number = next.fetch_add(1, Ordering::Relaxed);
                let should_stop = || {
                    number >= end.load(Ordering::Relaxed)
                        || stop.load(Ordering::Relaxed)
                        || (number > limits.runs.start && limits.deadline.is_some_and(has_expired))
                };
                let result = (!should_stop()).then(|| self.run(runner, number, &should_stop));
                let Some(result) = result.and_then(Result::transpose) else { return };
                if result.as_ref().map_or(true, ends_search) {
                    end.fetch_min(number + 1, Ordering::Relaxed);
                }
                results.send(result).ok();
            }
        };
        thread::scope(|scope| {
            let (results, finished) = channel();
            for _ in 0..limits.jobs.max(1) {
                let results = results.clone();
                scope.spawn(|| self.with_runner(|runner| work(runner, results)));
            }
            drop(results);
            let (mut early, mut expected) = (BTreeMap::new(), limits.runs.start);
            let is_wanted = |number: u64| number < end.load(Ordering::Relaxed);
            for result in finished {
                let run = result.inspect_err(|_| end.store(0, Ordering::Relaxed))?;
                early.insert(run.number, run);
                while let Some(run) = early.remove(&expected).filter(|it| is_wanted(it.number)) {
                    each(run);
                    expected += 1;
                }
            }
            // At a deadline, some earlier runs may have been given up.
            early.into_values().filter(|run| is_wanted(run.number)).for_each(each);
            Ok(())
        })
    }
}

fn ends_search(run: &HuntRun) -> bool {
    run.finding.is_some() || matches!(run.doubt, Some(DismissalReason::OwnTime(_)))
}

fn has_expired(deadline: Instant) -> bool {
    Instant::now() >= deadline
}
