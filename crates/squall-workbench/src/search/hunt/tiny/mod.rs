//! Tiny runs: a few requests, and a decision for each message.
//!
//! ```text
//! walk ─ steps ─ verdict ─ shrink ⇄ player
//! ```
//!
//! A tiny run is a list of [steps](steps::Step). Each delivers one message, sends a request, waits
//! for a timer, or restarts or pauses a node. A message that no step delivers never arrives.
//! A [`walk`] draws the steps, and the [`player`] repeats what is left of them during
//! [shrinking](shrink).
//!
//! The steps run in the World, on its one clock, and become an ordinary plan. No timer fires early:
//! time passes for all nodes until it is due. So a tiny run can do nothing that the hunt's faults
//! could not. It ends with its last step, and only its safety is checked.

mod player;
mod requests;
mod shrink;
mod stepper;
mod steps;
mod walk;

use std::collections::BTreeMap;
use std::sync::Arc;

use squall_node::{Random, draw_key};
use squall_world::faults::FaultKind;
use squall_world::{Edit, LateDelivery, Plan};

pub(super) use self::shrink::shrink_steps;
use self::stepper::Stepper;
pub(super) use self::steps::StepList;
use super::director::{FinishedRun, RunController};
use super::runs::PerformedRun;
use super::scope::RunScope;
use super::strategy::{self, Strategy};
use super::{Decisions, Hunt, HuntRun, ShouldStop, plans, verdict};
use crate::plan::RunError;
use crate::run::runner::Runner;

const DOMAIN_TINY: u64 = 0x6875_6e74_0000_0004;

/// The tiny runs that have preceded a run of a hunt.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct TinyRuns {
    /// The number of those that had no finding.
    pub count: u64,
    /// The number of their events, which is a measure of their cost.
    pub events: u64,
    /// The number of times that each `sometimes` assertion was true in them.
    pub goals: BTreeMap<String, u64>,
    /// The first plan in which a handler raised exceptions, and those exceptions.
    pub exceptions: Option<(Arc<Plan>, Vec<String>)>,
}

impl TinyRuns {
    fn add(&mut self, run: HuntRun) {
        self.count += 1;
        self.events += run.events;
        for (name, count) in run.goals {
            *self.goals.entry(name).or_default() += count;
        }
        if !run.exceptions.is_empty() {
            self.exceptions.get_or_insert((run.plan, run.exceptions));
        }
    }
}

impl Hunt {
    /// Performs the tiny runs that precede the run `number`. Stops at one that has a finding or a
    /// dismissed violation, and returns that separately.
    pub(super) fn run_tiny(
        &self,
        runner: &Runner,
        number: u64,
        should_stop: ShouldStop<'_>,
    ) -> Result<(TinyRuns, Option<HuntRun>), RunError> {
        let scope = RunScope::for_run(self, number);
        let mut passed = TinyRuns::default();
        for index in 0..strategy::tiny_runs_before(&scope, number) {
            let performed = self.perform_tiny(runner, &scope, (number, index), should_stop)?;
            let Some((run, _)) = self.conclude(runner, number, performed, should_stop)? else {
                break;
            };
            if verdict::is_failure(run.verdict) || run.dismissal.is_some() {
                return Ok((passed, Some(run)));
            }
            passed.add(run);
        }
        Ok((passed, None))
    }

    /// Performs the tiny run with this index among those before the run `number`.
    pub(super) fn perform_tiny(
        &self,
        runner: &Runner,
        scope: &RunScope<'_>,
        (number, index): (u64, u64),
        should_stop: ShouldStop<'_>,
    ) -> Result<PerformedRun, RunError> {
        let mut random = Random::new(draw_key(self.seed, DOMAIN_TINY, number, index));
        let seed = random.below(1 << 32);
        let base_plan = Arc::new(plans::tiny_plan(scope, seed, &mut random));
        let (run, steps) = self.run_steps(runner, &base_plan, should_stop, &|stepper| {
            walk::run(stepper, scope, random.clone());
        })?;
        let decisions = Decisions::Steps(steps);
        Ok(PerformedRun::new(Strategy::Tiny, run.plan, run.report, Some(decisions)))
    }

    /// Performs a run whose steps are chosen by `choose`, and returns them.
    fn run_steps(
        &self,
        runner: &Runner,
        base_plan: &Arc<Plan>,
        should_stop: ShouldStop<'_>,
        choose: &dyn Fn(&mut Stepper<'_, '_>),
    ) -> Result<(FinishedRun, StepList), RunError> {
        runner.run(base_plan, self.bounds(), |world| {
            let mut director = RunController::new(world, self.settings.workload, should_stop);
            let mut stepper = Stepper::new(&mut director, self);
            choose(&mut stepper);
            let steps = stepper.into_list(Arc::clone(base_plan));
            let mut run = director.finish();
            if !self.allows_fault(FaultKind::Drop) {
                delay_instead_of_dropping(Arc::make_mut(&mut run.plan));
            }
            (run, steps)
        })
    }
}

/// Makes the dropped messages arrive just after the end of the run, which is the same to the nodes.
fn delay_instead_of_dropping(plan: &mut Plan) {
    let end_us = plan.phases.main_ms * 1_000;
    let mut late = plan.knobs.late.clone();
    for edit in std::mem::take(&mut plan.edits) {
        let Edit::Drop(message) = edit else { unreachable!("a director only drops messages") };
        late.push(LateDelivery::new(message, end_us + 1 + late.len() as u64, false));
    }
    plan.knobs.late = late;
}
