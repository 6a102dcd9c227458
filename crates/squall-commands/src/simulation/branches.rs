//! Applies actions to the plan and manages branches. An action in the past starts a new branch.

use std::sync::Arc;

use squall_world::Plan;

use super::needed::PlanChange;
use super::stage::Stage;
use super::verdict::RunningVerdict;
use super::{Done, Play, actions};
use squall_page::words::Action;

/// Maximum number of snapshots, and the interval between them in ns.
const MARKS_MAX: usize = 6;
const MARK_EVERY_NS: u64 = 300_000_000;
/// No more snapshots are taken once a run has more rows than this.
const MARK_ROWS_MAX: usize = 200_000;
/// Acting further in the past than this saves the abandoned timeline for `return`. Pages read ahead
/// by less.
const FUTURE_NS: u64 = 2_000_000_000;

impl Play {
    /// Applies an action at `at_ns` since the start. Returns the index of the first sentence at or
    /// after that time.
    pub(super) fn apply(&mut self, at_ns: u64, deed: Action) -> Result<usize, String> {
        if self.is_over && at_ns >= self.stage.known_ns {
            return Err("this run is over".to_owned());
        }
        let mut at_us = self.stage.plan_us(at_ns);
        let (mut done, plan) = self.before(at_us)?;
        // Give each action a distinct time, since ties would be resolved by their position in the
        // plan.
        at_us = at_us.max(done.last().map_or(0, |last| last.at_us + 1));
        let at_ns = self.stage.at_ns(at_us);
        let is_past = at_ns < self.stage.known_ns || done.len() < self.done.len();
        let is_touched = matches!(deed, Action::Message(..));
        let mut plan = (*plan).clone();
        let (faults, edits) = (plan.events.len(), plan.edits.len());
        actions::add(&mut plan, at_us, &deed)?;
        let fault = plan.events.get(faults).filter(|_| !matches!(deed, Action::Heal(_)));
        let edit = (plan.edits.len() > edits).then_some(PlanChange::Edit(edits));
        let plan_change = fault.map(|event| PlanChange::Fault(event.id)).or(edit);
        let plan = Arc::new(plan);
        if is_past || is_touched {
            let stage = self.again(&plan, at_ns, is_touched)?;
            self.leave(stage, at_ns);
        } else {
            self.stage.run(at_ns);
            self.stage.amend(&plan)?;
            self.stage.run(at_ns + 1);
        }
        done.push(Done { at_us, deed, plan_change });
        self.done = done;
        self.is_over = false;
        let said = &self.stage.watch.said;
        Ok(said.partition_point(|said| said.at_us < at_ns / 1_000))
    }

    /// Returns the actions up to plan time `at_us`, and the resulting plan.
    pub(super) fn before(&self, at_us: u64) -> Result<(Vec<Done>, Arc<Plan>), String> {
        let done: Vec<_> = self.done.iter().filter(|done| done.at_us <= at_us).cloned().collect();
        if done.len() == self.done.len() {
            return Ok((done, Arc::clone(&self.stage.plan)));
        }
        let mut plan = (*self.base).clone();
        for Done { at_us, deed, .. } in &done {
            actions::add(&mut plan, *at_us, deed)?;
        }
        Ok((done, Arc::new(plan)))
    }

    /// Replays the run with a new plan until just after `at_ns`, from the latest earlier snapshot
    /// or from the start. An edited message may have been sent before that snapshot, so older ones
    /// are tried too.
    pub(super) fn again(
        &self,
        plan: &Arc<Plan>,
        at_ns: u64,
        is_touched: bool,
    ) -> Result<Stage, String> {
        let is_right = |stage: &Stage| {
            !is_touched || stage.world.has_edited(plan.edits.len().saturating_sub(1))
        };
        let marks = self.marks.iter().filter(|mark| mark.known_ns <= at_ns);
        let marks = marks.rev().take(if is_touched { MARKS_MAX } else { 1 });
        for mut stage in marks.filter_map(Stage::fork) {
            stage.amend(plan)?;
            stage.run(at_ns + 1);
            if is_right(&stage) {
                return Ok(stage);
            }
        }
        let mut stage = Stage::new(plan).map_err(|error| error.to_string())?;
        stage.run(at_ns + 1);
        if is_right(&stage) {
            Ok(stage)
        } else {
            Err("that message is not in flight; type step to list the ones that are".to_owned())
        }
    }

    /// Takes a snapshot if one is due.
    pub(super) fn mark(&mut self) {
        let last_ns = self.marks.back().map_or(0, |mark| mark.known_ns + MARK_EVERY_NS);
        if self.stage.known_ns < last_ns || self.stage.watch.scene.len() > MARK_ROWS_MAX {
            return;
        }
        self.marks.extend(self.stage.fork());
        if self.marks.len() > MARKS_MAX {
            self.marks.pop_front();
        }
    }

    /// Switches to a new branch that matches the current one up to `at_ns`.
    fn leave(&mut self, stage: Stage, at_ns: u64) {
        if self.stage.known_ns > at_ns + FUTURE_NS {
            self.keep_future();
        }
        self.shared.push(stage.watch.scene.shared_with(&self.stage.watch.scene));
        self.branch += 1;
        self.stage = stage;
        self.verdict = RunningVerdict::default();
        (self.is_over, self.save_failed) = (false, false);
        self.marks.retain(|mark| mark.known_ns <= at_ns);
    }

    fn keep_future(&mut self) {
        self.left = Some((self.done.clone(), self.stage.known_ns));
    }

    /// Rewinds the run to `at_ns` since the start, undoing everything after it.
    pub(super) fn go_back(&mut self, at_ns: u64) -> Result<String, String> {
        let at_us = self.stage.plan_us(at_ns);
        let (done, plan) = self.before(at_us)?;
        let stage = self.again(&plan, self.stage.at_ns(at_us), false)?;
        self.keep_future();
        self.leave(stage, at_ns);
        let is_undone = done.len() < self.done.len();
        self.done = done;
        let ms = self.stage.known_ns / 1_000_000;
        let undone = if is_undone {
            " Your later actions were undone; type return to restore them."
        } else {
            ""
        };
        Ok(format!("The time is now {}.{:03} s.{undone}", ms / 1_000, ms % 1_000))
    }

    /// Swaps the current timeline with the most recently abandoned one.
    pub(super) fn switch_timeline(&mut self) -> Result<String, String> {
        let Some((done, known_ns)) = self.left.take() else {
            return Err("there is no other timeline; go back in time and act there to create one"
                .to_owned());
        };
        let mut plan = (*self.base).clone();
        for Done { at_us, deed, .. } in &done {
            actions::add(&mut plan, *at_us, deed)?;
        }
        let mut stage = Stage::new(&Arc::new(plan)).map_err(|error| error.to_string())?;
        stage.run(known_ns);
        let left = (std::mem::replace(&mut self.done, done), self.stage.known_ns);
        self.marks.clear();
        self.leave(stage, known_ns);
        self.left = Some(left);
        Ok("Switched to the other timeline.".to_owned())
    }

    /// Returns how many of a page's `rows` from `branch` are still valid.
    pub(super) fn keep_of(&self, branch: u64, rows: usize) -> usize {
        let since = usize::try_from(branch).unwrap_or(usize::MAX);
        let shared = self.shared.get(since..).unwrap_or_default().iter().copied().min();
        let known = self.stage.watch.scene.len();
        if branch > self.branch { 0 } else { rows.min(known).min(shared.unwrap_or(usize::MAX)) }
    }
}
