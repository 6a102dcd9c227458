//! Grows bursts from a few requests, because one request can take much CPU time.
//!
//! Only a deadline keeps a burst from reaching its full size. A hunt with a fixed number of runs
//! therefore does not depend on real time.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use squall_terminal::exit::Failure;

use super::episode::without_final_restart;
use super::explorer::Candidate;
use super::search::now;
use super::strategy::Strategy;
use super::{Executor, SearchedRun, ServerHunt};

/// The approximate number of requests in a whole opening burst. No other burst has more.
const FULL_SIZE: u32 = 300;
/// The sizes that precede the whole opening burst, each with the next one.
const STEPS: [(u32, u32); 2] = [(8, 40), (40, FULL_SIZE)];
/// A burst may take this fraction of the remaining time.
const TIME_DIVISOR: u32 = 4;

pub(super) struct BurstSizes<'h> {
    hunt: &'h ServerHunt,
    executor: &'h dyn Executor,
    deadline: Option<Instant>,
    /// The limit on the requests of later bursts. Any further ones are not sent.
    size_max: AtomicU32,
}

impl<'h> BurstSizes<'h> {
    pub(super) fn new(
        hunt: &'h ServerHunt,
        executor: &'h dyn Executor,
        deadline: Option<Instant>,
    ) -> Self {
        Self { hunt, executor, deadline, size_max: AtomicU32::new(FULL_SIZE) }
    }

    /// Like [`ServerHunt::judge`], but the result of a burst may have fewer requests than its plan.
    pub(super) fn judge(&self, number: u64, candidate: &Candidate) -> Result<SearchedRun, Failure> {
        let size = self.size_max.load(Ordering::Relaxed);
        match candidate.strategy {
            Strategy::OpeningBurst if self.hunt.has_operations && !self.hunt.is_brief => {
                self.grow_opening(number, candidate)
            }
            Strategy::Burst | Strategy::ColdStart if size < FULL_SIZE => {
                let (result, elapsed) = self.judge_part(number, candidate, size)?;
                if self.has_time_for(2 * elapsed) {
                    self.size_max.fetch_max(2 * size, Ordering::Relaxed);
                }
                Ok(result)
            }
            _ => self.hunt.judge(self.executor, number, candidate),
        }
    }

    /// Repeats the opening burst with more requests, until it fails or would take too long.
    fn grow_opening(&self, number: u64, candidate: &Candidate) -> Result<SearchedRun, Failure> {
        let mut previous_size = 0;
        let mut previous_time = Duration::ZERO;
        for (size, next_size) in STEPS {
            let (result, elapsed) = self.judge_part(number, candidate, size)?;

            // The difference between two steps excludes the fixed cost of a run.
            let request_time = elapsed.saturating_sub(previous_time) / (size - previous_size);
            let next_time = elapsed + request_time * (next_size - size);
            if self.hunt.ends_search(&result.run) || !self.has_time_for(next_time) {
                self.size_max.store(size, Ordering::Relaxed);
                return Ok(result);
            }
            previous_size = size;
            previous_time = elapsed;
        }
        self.hunt.judge(self.executor, number, candidate)
    }

    /// Runs at most `size` requests of a burst, without a final restart. Also returns the time.
    fn judge_part(
        &self,
        number: u64,
        whole: &Candidate,
        size: u32,
    ) -> Result<(SearchedRun, Duration), Failure> {
        let mut plan = without_final_restart(&whole.plan).unwrap_or_else(|| whole.plan.clone());
        plan.ops.from = plan.ops.from.max(plan.ops.to.saturating_sub(u64::from(size)));
        let part = Candidate::new(whole.strategy, plan, None);

        let begun = now();
        let result = self.hunt.judge(self.executor, number, &part)?;
        Ok((result, now() - begun))
    }

    fn has_time_for(&self, time: Duration) -> bool {
        self.deadline.is_none_or(|end| time <= end.saturating_duration_since(now()) / TIME_DIVISOR)
    }
}
