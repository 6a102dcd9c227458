//! Applies actions to the plan and manages branches. An action in the past starts a new branch.

use std::sync::Arc;

use squall_world::Plan;

use super::cause_search::PlanChange;
use super::simulator::Simulator;
use super::verdict::ProvisionalVerdict;
use super::{AppliedAction, InteractiveRun, actions};
use squall_page::commands::Action;

/// Maximum number of snapshots, and the interval between them in ns.
const SNAPSHOTS_MAX: usize = 6;
const SNAPSHOT_INTERVAL_NS: u64 = 300_000_000;
/// No more snapshots are taken once a run has more rows than this.
const SNAPSHOT_ROWS_MAX: usize = 200_000;
/// Acting further in the past than this saves the abandoned timeline for `return`. Pages read ahead
/// by less.
const SAVE_THRESHOLD_NS: u64 = 2_000_000_000;

impl InteractiveRun {
    /// Applies an action at `at_ns` since the start. Returns the index of the first sentence at
    /// or after that time.
    pub(super) fn apply(&mut self, at_ns: u64, action: Action) -> Result<usize, String> {
        if self.is_finished && at_ns >= self.stage.simulated_ns {
            return Err("this run is over".to_owned());
        }
        let mut at_us = self.end_of_instant_us(at_ns);
        let (mut done, plan) = self.actions_until(at_us)?;
        // Give each action a distinct time, since ties would be resolved by their position in the
        // plan.
        at_us = at_us.max(done.last().map_or(0, |last| last.at_us + 1));
        let at_ns = self.stage.to_run_ns(at_us);
        let is_past = at_ns < self.stage.simulated_ns || done.len() < self.actions.len();
        let is_touched = matches!(action, Action::Message(..));
        let mut plan = (*plan).clone();
        let (faults, edits) = (plan.events.len(), plan.edits.len());
        self.add_action(&mut plan, at_us, &action)?;
        let fault = plan.events.get(faults).filter(|_| !matches!(action, Action::Heal(_)));
        let edit = (plan.edits.len() > edits).then_some(PlanChange::Edit(edits));
        let plan_change = fault.map(|event| PlanChange::Fault(event.id)).or(edit);
        let plan = Arc::new(plan);
        // The plan of a saved run has a future already, which an action may not merely extend.
        if is_past || is_touched || self.original.is_some() {
            let stage = self.replay_until(&plan, at_ns, is_touched)?;
            self.switch_branch(stage, at_ns);
        } else {
            self.stage.run_until(at_ns);
            self.stage.amend_plan(&plan)?;
            self.stage.run_until(at_ns + 1);
        }
        done.push(AppliedAction { at_us, action, plan_change });
        self.actions = done;
        self.is_finished = false;
        let events = &self.stage.observer.descriptions;
        Ok(events.partition_point(|events| events.at_us < at_ns / 1_000))
    }

    fn add_action(&self, plan: &mut Plan, at_us: u64, action: &Action) -> Result<(), String> {
        let slots = plan.ops.to;
        actions::add_action(plan, at_us, action)?;
        // A saved run keeps its own requests.
        plan.ops.to = if self.original.is_some() { slots } else { plan.ops.to };
        Ok(())
    }

    pub(super) fn with_actions(&self, plan: &Plan, done: &[AppliedAction]) -> Result<Plan, String> {
        let mut plan = plan.clone();
        done.iter().try_for_each(|it| self.add_action(&mut plan, it.at_us, &it.action))?;
        Ok(plan)
    }

    /// Returns the actions up to plan time `at_us`, and the resulting plan.
    pub(super) fn actions_until(
        &self,
        at_us: u64,
    ) -> Result<(Vec<AppliedAction>, Arc<Plan>), String> {
        let done: Vec<_> =
            self.actions.iter().filter(|done| done.at_us <= at_us).cloned().collect();
        if done.len() == self.actions.len() {
            return Ok((done, Arc::clone(&self.stage.plan)));
        }
        let plan = self.with_actions(&self.base_plan, &done)?;
        Ok((done, Arc::new(plan)))
    }

    /// Replays the run with a new plan until just after `at_ns`, from the latest earlier
    /// snapshot or from the start. An edited message may have been sent before that snapshot, so
    /// older ones are tried too.
    pub(super) fn replay_until(
        &self,
        plan: &Arc<Plan>,
        at_ns: u64,
        is_touched: bool,
    ) -> Result<Simulator, String> {
        let is_valid = |stage: &Simulator| {
            !is_touched || stage.world.has_applied_edit(plan.edits.len().saturating_sub(1))
        };
        let marks = self.snapshots.iter().filter(|mark| mark.simulated_ns <= at_ns);
        let marks = marks.rev().take(if is_touched { SNAPSHOTS_MAX } else { 1 });
        for mut stage in marks.filter_map(Simulator::fork) {
            stage.amend_plan(plan)?;
            stage.run_until(at_ns + 1);
            if is_valid(&stage) {
                return Ok(stage);
            }
        }
        let mut stage = Simulator::new(plan, self.lead_ns).map_err(|error| error.to_string())?;
        stage.run_until(at_ns + 1);
        if is_valid(&stage) {
            Ok(stage)
        } else {
            Err("that message is not in flight; type step to list the ones that are".to_owned())
        }
    }

    /// Takes a snapshot if one is due.
    pub(super) fn maybe_snapshot(&mut self) {
        let last_ns =
            self.snapshots.back().map_or(0, |mark| mark.simulated_ns + SNAPSHOT_INTERVAL_NS);
        let is_large = self.stage.observer.scene.len() > SNAPSHOT_ROWS_MAX;
        if self.stage.simulated_ns < last_ns || is_large || self.original.is_some() {
            return;
        }
        self.snapshots.extend(self.stage.fork());
        if self.snapshots.len() > SNAPSHOTS_MAX {
            self.snapshots.pop_front();
        }
    }

    /// Switches to a new branch that matches the current one up to `at_ns`.
    pub(super) fn switch_branch(&mut self, stage: Simulator, at_ns: u64) {
        if self.stage.simulated_ns > at_ns + SAVE_THRESHOLD_NS {
            self.save_timeline();
        }
        self.shared_row_counts
            .push(stage.observer.scene.common_prefix_len(&self.stage.observer.scene));
        self.branch += 1;
        self.stage = stage;
        self.seen_ns = at_ns;
        self.verdict = ProvisionalVerdict::default();
        (self.is_finished, self.save_failed) = (false, false);
        self.snapshots.retain(|mark| mark.simulated_ns <= at_ns);
    }

    fn save_timeline(&mut self) {
        self.abandoned_timeline = Some((self.actions.clone(), self.stage.simulated_ns));
    }

    /// Rewinds the run to `at_ns` since the start, undoing everything after it.
    pub(super) fn rewind(&mut self, at_ns: u64) -> Result<String, String> {
        let at_us = self.stage.to_plan_us(at_ns);
        let (done, plan) = self.actions_until(at_us)?;
        let stage = self.replay_until(&plan, self.stage.to_run_ns(at_us), false)?;
        self.save_timeline();
        self.switch_branch(stage, at_ns);
        let is_undone = done.len() < self.actions.len();
        self.actions = done;
        let ms = self.stage.simulated_ns / 1_000_000;
        let undone = if is_undone {
            " Your later actions were undone; type return to restore them."
        } else {
            ""
        };
        Ok(format!("The time is now {}.{:03} s.{undone}", ms / 1_000, ms % 1_000))
    }

    /// Swaps the current timeline with the most recently abandoned one.
    pub(super) fn switch_timeline(&mut self) -> Result<String, String> {
        let Some((done, known_ns)) = self.abandoned_timeline.take() else {
            return Err("there is no other timeline; go back in time and act there to create one"
                .to_owned());
        };
        let plan = self.with_actions(&self.base_plan, &done)?;
        let mut stage =
            Simulator::new(&Arc::new(plan), self.lead_ns).map_err(|error| error.to_string())?;
        stage.run_until(known_ns);
        let left = (std::mem::replace(&mut self.actions, done), self.stage.simulated_ns);
        self.snapshots.clear();
        self.switch_branch(stage, known_ns);
        self.abandoned_timeline = Some(left);
        Ok("Switched to the other timeline.".to_owned())
    }

    /// Returns how many of a page's `rows` from `branch` are still valid.
    pub(super) fn valid_row_count(&self, branch: u64, rows: usize) -> usize {
        let since = usize::try_from(branch).unwrap_or(usize::MAX);
        let shared = self.shared_row_counts.get(since..).unwrap_or_default().iter().copied().min();
        let known = self.stage.observer.scene.len();
        if branch > self.branch { 0 } else { rows.min(known).min(shared.unwrap_or(usize::MAX)) }
    }
}
