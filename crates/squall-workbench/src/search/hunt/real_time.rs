//! The hunt for programs that cannot run in virtual time: ordinary runs, one after the other.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use squall_world::faults::FaultKind;
use squall_world::{Plan, RecordKind};

use super::scope::RunScope;
use super::verdict::is_failure;
use super::{Depth, Hunt, HuntRun, Limits, plans};
use crate::plan::RunError;
use crate::plan::settings::Settings;
use crate::run::clock::ClockChoice;
use crate::run::{overload, sandbox};
use crate::verdict::check::CheckedRun;
use crate::verdict::results::RunVerdict;

/// The number of runs that may exceed the deadline as long as no fault has taken effect.
const FAULTLESS_RUNS_MAX: usize = 3;

impl Hunt {
    /// Like [`Hunt::new`], but falls back to shims or to real time if the programs need that.
    pub fn with_clock_choice(
        settings: &Settings,
        depth: Depth,
        clock_choice: ClockChoice,
        seed: u64,
    ) -> Result<Self, RunError> {
        let hunt = Self::new(clock_choice.apply(settings), depth, clock_choice.clock, seed)?;
        let mut hunt = Self { clock_choice, ..hunt };
        match hunt.real_time_reason.take() {
            Some(why) => hunt.fall_back(why),
            None => Ok(hunt),
        }
    }

    /// Returns the same hunt with the next best clock. `why` is the evidence that a program uses
    /// its own.
    pub fn fall_back(&self, why: String) -> Result<Self, RunError> {
        let next = self.clock_choice.fallback(&self.settings, why)?.unwrap_or_default();
        Self::with_clock_choice(&self.settings, self.depth, next, self.seed)
    }

    /// Returns the choice of clock of a hunt from [`Hunt::with_clock_choice`].
    #[must_use]
    pub const fn clock_choice(&self) -> &ClockChoice {
        &self.clock_choice
    }

    /// Makes a short run in real time, which shows whether the programs store data. Returns whether
    /// they started.
    pub fn calibrate_in_real_time(&mut self) -> Result<bool, RunError> {
        let (report, files) = sandbox::run_in_real_time(&Arc::new(self.calibration_plan()))?;
        self.note_stored_files(files, true);
        if self.stores_data {
            self.mark_stores_data();
        }
        Ok(report.history.iter().any(|record| matches!(record.what, RecordKind::Op(_))))
    }

    /// Checks that a run in real time did not fail only because its nodes got too little CPU time.
    ///
    /// # Errors
    /// If a node missed a deadline, and the machine is overloaded.
    pub fn rule_out_overload(&self, checked: &CheckedRun) -> Result<(), RunError> {
        let has = |code| checked.findings.iter().any(|(finding, _)| finding.code == code);
        // A program that crashes does not answer `init` either.
        let is_slow = (has("SQ02") || has("SQ03")) && !has("SQ06") && !has("SQ09");
        if checked.verdict == RunVerdict::NodeError && is_slow && overload::is_overloaded() {
            return Err(RunError::Environment(
                "the machine is overloaded, so the nodes did not start in time; try: stop other \
                 programs, or raise --init-timeout"
                    .to_owned(),
            ));
        }
        Ok(())
    }

    /// Passes run numbers and their plans to `perform`, until a run fails, the next one would
    /// exceed the deadline, or `stop` is set. A run in real time cannot be repeated, so `perform`
    /// should also save it.
    pub fn search_in_real_time<E>(
        &self,
        limits: &Limits,
        stop: &AtomicBool,
        mut perform: impl FnMut(u64, Arc<Plan>) -> Result<HuntRun, E>,
    ) -> Result<(), E> {
        let needs_any_fault = !self.faults.is_empty();
        let mut needs_faults = needs_any_fault;
        // There may be time for only one run, so skip the first, which has no faults.
        for (done, number) in limits.runs.clone().skip(usize::from(needs_faults)).enumerate() {
            let plan = Arc::new(match done == 0 && self.allows_fault(FaultKind::Partition) {
                true => plans::partition_plan(self, self.seed_and_random(number).0),
                // With so few runs, the next ones must already go beyond a challenge.
                false if needs_any_fault => {
                    let (seed, mut random) = self.seed_and_random(number);
                    plans::ordinary_plan(&RunScope::whole(self), seed, &mut random)
                }
                false => self.ordinary_plan(number),
            });
            let end = Instant::now() + Duration::from_millis(plan.phases.main_ms);
            let is_late = done >= if needs_faults { FAULTLESS_RUNS_MAX } else { 1 }
                && limits.deadline.is_some_and(|deadline| end > deadline);
            if is_late || stop.load(Ordering::Relaxed) {
                break;
            }
            let run = perform(number, plan)?;
            needs_faults &= run.faults.is_empty();
            if is_failure(run.verdict) {
                break;
            }
        }
        Ok(())
    }
}
