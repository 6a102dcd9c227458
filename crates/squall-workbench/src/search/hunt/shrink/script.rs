//! Shrinks a reactive run as a [script](super::super::script), whose faults follow node turns.

use std::ops::Range;
use std::sync::Arc;

use squall_collections::SortedSet;
use squall_history::Kind;
use squall_world::faults::FaultKind;
use squall_world::{Plan, World};

use super::super::director::{FinishedRun, RunController};
use super::super::script::{Action, Script, ScriptPlayer, Step, Wait};
use super::{Budget, Shrinker, renumber_values};
use crate::plan::manual::{READ_BACK_FUNCTION, SLOT_FUNCTION};
use crate::search::minimize::Involvement;
use crate::verdict::check::{CheckedRun, check_run_without_minimizing};

/// The further budget for removing idle time and reducing values at the end.
const FINAL_PASS_BUDGET: Budget = Budget { runs: 20, events: 5_000 };
/// The number of actions up to which a script is easy to read, and not worth much more effort.
const SHORT_SCRIPT_ACTIONS: usize = 10;

/// A script that has the violation, as it was recorded in its own run.
struct FailingRun {
    script: Script,
    plan: Arc<Plan>,
    checked: CheckedRun,
}

/// The part that a step plays in a failing run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum StepRole {
    /// A request in the counterexample.
    Counterexample,
    /// Any other request that succeeded.
    Succeeded,
    /// Any other request.
    Failed,
    Partition,
    MessageFault,
    Restart,
    Other,
}

struct ScriptSearch<'s, 'a> {
    shrinker: &'s mut Shrinker<'a>,
    best: FailingRun,
    /// Whether candidates get a seed of their own.
    reseeds: bool,
}

/// Returns the smallest plan found, or `None` if the script does not repeat the violation.
pub(super) fn shrink_script(shrinker: &mut Shrinker<'_>, script: &Script) -> Option<Arc<Plan>> {
    let best = play(shrinker, script)?;
    Some(ScriptSearch { shrinker, best, reseeds: false }.run())
}

/// Plays a script, and returns its run if that has the violation.
fn play(shrinker: &mut Shrinker<'_>, script: &Script) -> Option<FailingRun> {
    let (failing, steps) = play_once(shrinker, script)?;
    // A wait that timed out would be recorded as a longer one, and make every later run slower.
    let is_wasteful = steps != script.steps && !shrinker.should_stop();
    let tight = Script { base_plan: Arc::clone(&script.base_plan), steps };
    Some(is_wasteful.then(|| play_once(shrinker, &tight)).flatten().map_or(failing, |it| it.0))
}

fn play_once(shrinker: &mut Shrinker<'_>, script: &Script) -> Option<(FailingRun, Vec<Step>)> {
    let hunt = shrinker.hunt;
    let is_interrupted = shrinker.interruption();
    let ended = shrinker.runner.run(&script.base_plan, hunt.bounds(), |world| {
        let mut director = RunController::new(world, hunt.settings.workload, &is_interrupted);
        let late = [FaultKind::Delay, FaultKind::Dup].map(|kind| hunt.allows_fault(kind));
        let met = ScriptPlayer::new(&mut director, late).play(&script.steps);
        (director.finish(), met)
    });
    let (FinishedRun { plan, report, steps, .. }, met) = ended.ok()?;
    let checked = shrinker.judge(&plan, report)?;
    let script = Script { base_plan: Arc::clone(&script.base_plan), steps };
    Some((FailingRun { script, plan, checked }, met))
}

impl ScriptSearch<'_, '_> {
    fn run(mut self) -> Arc<Plan> {
        self.remove_ending();
        self.trim_end();
        self.remove_by_role(|role| matches!(role, StepRole::Succeeded | StepRole::Failed));
        self.keep_involved_requests();
        self.remove_by_role(|role| role == StepRole::Failed);
        self.remove_faults_by_role();
        if self.action_count() > SHORT_SCRIPT_ACTIONS {
            self.remove_by_kind();
            self.remove_by_node();
            self.remove_faults_by_role();
        }
        self.trim_start();
        self.shorten_waits();
        let mut size = self.action_count().div_ceil(4);
        while size > 1 {
            self.remove_chunks(size);
            size = (size / 2).min(self.action_count() / 3);
        }
        let mut fruitless = 0;
        while fruitless < self.passes_max() && !self.shrinker.should_stop() {
            let before = self.action_count();
            self.remove_chunks(if fruitless == 1 { 2 } else { 1 });
            fruitless = if self.action_count() < before { 0 } else { fruitless + 1 };
            self.reseeds = fruitless > 0;
        }
        self.reseeds = false;
        self.shrinker.budget.runs += FINAL_PASS_BUDGET.runs;
        self.shrinker.budget.events += FINAL_PASS_BUDGET.events;
        self.remove_ending();
        self.reduce_values();
        self.shorten_waits();
        self.try_shorter_timeout().unwrap_or(self.best.plan)
    }

    /// Ends the run with its last action, unless the violation needs the final requests. That also
    /// makes every later attempt cheaper.
    fn remove_ending(&mut self) {
        if self.is_safety_only() || self.shrinker.should_stop() {
            return;
        }
        let mut script = self.best.script.clone();
        let knobs = &mut Arc::make_mut(&mut script.base_plan).knobs;
        knobs.clients.safety_only = true;
        knobs.clients.progress = false;
        // The last request may still be under way.
        script.steps.last_mut().into_iter().for_each(|last| last.waits.push(Wait::Idle));
        if let Some(failing) = play(self.shrinker, &script) {
            self.best = failing;
        }
    }

    fn is_safety_only(&self) -> bool {
        self.best.plan.knobs.clients.safety_only
    }

    /// Removes the requests for the keys, and then for the nodes, that the violation does not
    /// involve.
    fn keep_involved_requests(&mut self) {
        for involvement in Involvement::ALL {
            let involved = involvement.select(self.shrinker.violation, &self.best.checked);
            if involved.len() == self.steps().iter().filter(|step| is_request(step)).count() {
                self.try_change(|steps| {
                    let requests = steps.iter_mut().filter(|step| is_request(step));
                    for (step, _) in requests.zip(involved).filter(|(_, is_kept)| !is_kept) {
                        step.action = Action::Skip;
                    }
                });
            }
        }
    }

    fn remove_faults_by_role(&mut self) {
        for removed in [StepRole::MessageFault, StepRole::Restart, StepRole::Partition] {
            self.remove_by_role(|role| role == removed);
        }
    }

    /// Tries to do without each kind of fault, which is finer than its role.
    fn remove_by_kind(&mut self) {
        let kind = |action: &Action| match action {
            Action::InterruptWrite { fault, .. } | Action::Stop(Some((_, fault))) => Some(*fault),
            Action::Restart { .. } => Some(FaultKind::Kill),
            Action::Drop(_) => Some(FaultKind::Drop),
            Action::DeliverLate(_) => Some(FaultKind::Delay),
            _ => None,
        };
        let kinds = SortedSet::from_iter(self.steps().iter().filter_map(|step| kind(&step.action)));
        for removed in kinds {
            self.remove_actions(|action| kind(action) == Some(removed));
        }
    }

    /// Tries to do without each node's requests, and then without its restarts. The operations that
    /// prove a violation do not show which nodes have caused it.
    fn remove_by_node(&mut self) {
        let nodes = 0..self.best.plan.nodes.len();
        for removed in nodes.clone() {
            self.remove_actions(
                |action| matches!(action, Action::Request { node, .. } if *node == removed),
            );
        }
        for removed in nodes {
            self.remove_actions(|action| match action {
                Action::Restart { node, .. } | Action::InterruptWrite { node, .. } => {
                    *node == removed
                }
                _ => false,
            });
        }
    }

    /// Removes these actions, apart from the requests of the counterexample.
    fn remove_actions(&mut self, is_removed: impl Fn(&Action) -> bool) {
        let roles = self.step_roles();
        self.try_change(|steps| {
            for (step, role) in steps.iter_mut().zip(roles) {
                if role != StepRole::Counterexample && is_removed(&step.action) {
                    step.action = Action::Skip;
                }
            }
        });
    }

    fn reduce_values(&mut self) {
        self.try_change(|steps| {
            renumber_values(steps.iter_mut().filter_map(|step| match &mut step.action {
                Action::Request { f, args, .. }
                    if ![SLOT_FUNCTION, READ_BACK_FUNCTION].contains(f) =>
                {
                    Some(args)
                }
                _ => None,
            }));
        });
    }

    /// Returns the best plan with a shorter client timeout, if it keeps the violation. A run ends
    /// only when all its requests have.
    fn try_shorter_timeout(&self) -> Option<Arc<Plan>> {
        if self.is_safety_only() {
            return None;
        }
        let Shrinker { hunt, runner, violation, .. } = *self.shrinker;
        let mut plan = Plan::clone(&self.best.plan);
        plan.knobs.clients.rpc_timeout_ms = Some(hunt.settings.rpc_timeout());
        let plan = Arc::new(plan);
        let report = runner.run(&plan, hunt.bounds(), World::run).ok()?;
        violation.occurs_in(&check_run_without_minimizing(&plan, report)).then_some(plan)
    }

    /// Returns the number of passes in a row without any removal after which the search ends. Each
    /// uses other seeds, because a removal also changes the nodes' random timeouts.
    fn passes_max(&self) -> u32 {
        let is_cheap = !self.shrinker.hunt.settings.has_program();
        if is_cheap || self.action_count() > SHORT_SCRIPT_ACTIONS { 3 } else { 1 }
    }

    fn steps(&self) -> &[Step] {
        &self.best.script.steps
    }

    /// Returns the number of steps before the one that ends the run.
    fn action_count(&self) -> usize {
        self.steps().iter().filter(|step| step.action != Action::Finish).count()
    }

    /// Changes the best script if the result still has the violation. Returns whether it does.
    fn try_change(&mut self, change: impl FnOnce(&mut Vec<Step>)) -> bool {
        let mut script = self.best.script.clone();
        change(&mut script.steps);
        if self.shrinker.should_stop() || script.steps == self.steps() {
            return false;
        }
        if self.reseeds {
            Arc::make_mut(&mut script.base_plan).seed += u64::from(self.shrinker.runs);
        }
        play(self.shrinker, &script).map(|failing| self.best = failing).is_some()
    }

    /// Finds the shortest prefix with the violation. Its run is unchanged, so bisection is exact.
    fn trim_end(&mut self) {
        let last_proof =
            self.step_roles().iter().rposition(|role| *role == StepRole::Counterexample);
        let mut short = last_proof.map_or(0, |index| index + 1);
        while short < self.action_count() {
            let is_first_guess = last_proof.is_some_and(|index| index + 1 == short);
            let length = if is_first_guess { short } else { short.midpoint(self.action_count()) };
            let is_enough = self.try_change(|steps| {
                steps.truncate(length + 1);
                steps[length].action = Action::Finish;
            });
            short = if is_enough { short } else { length + 1 };
        }
    }

    /// Tries to begin at each partition in turn, starting with the last.
    fn trim_start(&mut self) {
        let roles = self.step_roles();
        let before_proof =
            roles.iter().take_while(|role| **role != StepRole::Counterexample).enumerate();
        let starts =
            before_proof.filter(|(index, role)| **role == StepRole::Partition && *index > 0);
        let starts: Vec<usize> = starts.map(|(index, _)| index).collect();
        starts.into_iter().rev().any(|start| {
            self.try_change(|steps| {
                steps.drain(..start);
                steps[0].waits.clear();
            })
        });
    }

    /// Returns the role of each step.
    fn step_roles(&self) -> Vec<StepRole> {
        let checked = &self.best.checked;
        let proof = self.shrinker.counterexample(checked);
        let operations = checked.history.operations();
        let own = operations.list.iter().filter(|it| it.invocation.process.is_client());
        let own: Vec<_> = own.filter(|operation| !operation.is_final()).collect();
        // A request is skipped if all its node's clients are busy, and the lists then differ.
        let is_aligned = own.len() == self.steps().iter().filter(|step| is_request(step)).count();
        let mut own = own.into_iter().filter(|_| is_aligned);
        let role = |step: &Step| match step.action {
            Action::Request { .. } => match own.next() {
                Some(it) if proof.contains(&it.invocation.index) => StepRole::Counterexample,
                Some(it) if it.outcome() != Kind::Ok => StepRole::Failed,
                Some(_) | None => StepRole::Succeeded,
            },
            Action::Partition(_) | Action::CutLink(_) | Action::Stop(_) => StepRole::Partition,
            Action::DeliverLate(_) | Action::Drop(_) => StepRole::MessageFault,
            Action::Restart { .. } | Action::InterruptWrite { .. } => StepRole::Restart,
            Action::Skip | Action::Finish => StepRole::Other,
        };
        self.steps().iter().map(role).collect()
    }

    fn remove_by_role(&mut self, is_removed: impl Fn(StepRole) -> bool) {
        let roles = self.step_roles();
        self.try_change(|steps| {
            let removed = steps.iter_mut().zip(roles).filter(|(_, role)| is_removed(*role));
            removed.for_each(|(step, _)| step.action = Action::Skip);
        });
    }

    /// Tries to remove each group of `size` consecutive actions, starting at the end, where a
    /// removal disturbs the least.
    fn remove_chunks(&mut self, size: usize) {
        let mut end = self.action_count();
        while end > 0 {
            let range = end.saturating_sub(size)..end;
            self.remove(range.clone());
            end = range.start.min(self.action_count());
        }
    }

    fn remove(&mut self, range: Range<usize>) {
        let roles = self.step_roles();
        let last_partition = roles[range.clone()].iter().rposition(|it| *it == StepRole::Partition);
        // The following steps are likely to depend on the last partition of a group.
        let retained = last_partition.filter(|_| range.len() > 2).map(|it| range.start + it);
        // A long counterexample may have a shorter variant, but a group must not take it all.
        let is_spared = range.len() > 1
            || roles.iter().filter(|it| **it == StepRole::Counterexample).count() < 3;
        let is_retained = |index: &usize| {
            Some(*index) == retained || (is_spared && roles[*index] == StepRole::Counterexample)
        };
        let removed = || range.clone().filter(|index| !is_retained(index));
        let is_removed =
            self.try_change(|steps| removed().for_each(|index| steps[index].action = Action::Skip));
        if !is_removed && last_partition.is_some() && (self.reseeds || range.start == 0) {
            // The waits may be for turns that only the partition caused.
            self.try_change(|steps| {
                for index in removed() {
                    (steps[index].action, steps[index].waits) = (Action::Skip, Vec::new());
                }
            });
        }
    }

    /// Removes idle time, which only makes the run longer to read.
    fn shorten_waits(&mut self) {
        for index in (0..self.steps().len()).rev() {
            let is_long = |wait: &Wait| match wait {
                Wait::Turn(turn) => turn.count > 1,
                Wait::Sleep(_) => true,
                Wait::Idle => false,
            };
            if self.steps().get(index).is_some_and(|step| step.waits.iter().any(is_long)) {
                self.try_change(|steps| {
                    for wait in &mut steps[index].waits {
                        match wait {
                            Wait::Turn(turn) => turn.count = 1,
                            Wait::Sleep(_) | Wait::Idle => *wait = Wait::Idle,
                        }
                    }
                });
            }
        }
    }
}

const fn is_request(step: &Step) -> bool {
    matches!(step.action, Action::Request { .. })
}
