//! The minimization passes and their order.

use serde_json::Value;
use squall_collections::SortedSet;
use squall_history::{Event, Kind};
use squall_world::{OpsPlan, Plan, Shape};

use super::explicit::is_window;
use super::minimizer::Minimizer;
use super::{Scope, causes};
use crate::plan::workloads::has_final_phase;

/// The number of single messages up to which they are easier to follow than a window of faults.
const SINGLE_MESSAGES_MAX: usize = 8;

pub(super) fn run_passes(trials: &mut Minimizer<'_>, scope: Scope) {
    match scope {
        Scope::Faults => minimize_faults(trials),
        Scope::Everything => {
            shorten_run(trials);
            minimize_parts(trials);
        }
    }
}

/// The passes that a hunt's plan still needs, which depend on how it was made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HuntPasses {
    /// Any of its requests and faults may be needless.
    All,
    /// It has only the requests that it needs, but loses every message that it does not need.
    SingleFaults,
}

/// Like [`run_passes`], but may also change the form of the plan.
pub(super) fn run_hunt_passes(trials: &mut Minimizer<'_>, passes: HuntPasses, scope: Scope) {
    match passes {
        _ if scope == Scope::Faults => minimize_faults(trials),
        HuntPasses::SingleFaults => run_to_fixpoint(trials, |trials| {
            minimize_late_deliveries(trials);
            minimize_edits(trials);
            minimize_events(trials);
        }),
        HuntPasses::All if trials.best_plan().knobs.clients.asks.is_some() => {
            minimize_final_phase(trials);
            trials.try_change(|plan| plan.network.dist = Shape::Constant);
            remove_parts(trials);
            causes::cut_end(trials);
        }
        HuntPasses::All => {
            minimize_final_phase(trials);
            causes::cut_end(trials);
            try_counterexample_only(trials);
            if used_slots(trials.best_plan()).len() > 1
                && let Some(parts) = trials.observe_best()
                && trials.try_change(|plan| parts.pin_requests(plan))
            {
                try_counterexample_only(trials);
            }
            if has_final_phase(trials.best_plan()) {
                shorten_main_phase(trials);
            }
            causes::keep_involved_requests(trials);
            causes::remove_fault_kinds(trials);
            causes::cut_start(trials);
            causes::remove_requests_by_node(trials);
            minimize_events(trials);
            trials.try_change(|plan| plan.network.dist = Shape::Constant);
            remove_parts(trials);
            shorten_main_phase(trials);
            replace_windows(trials);
            minimize_parts(trials);
            causes::cut_end(trials);
        }
    }
}

/// Replaces the windows of `drop`, `dup`, `delay` and `reorder` with the messages that matter.
fn replace_windows(trials: &mut Minimizer<'_>) {
    let has_windows = trials.best_plan().events.iter().any(is_window);
    let Some(parts) = has_windows.then(|| trials.observe_best()).flatten() else { return };
    let late = |plan: &Plan| plan.knobs.late.len();
    trials.try_pass(
        |trials| {
            if trials.try_change(|plan| parts.pin_messages(plan)) {
                minimize_edits(trials);
                minimize_manual_actions(trials);
            }
        },
        |plan| plan.edits.len() + late(plan) <= SINGLE_MESSAGES_MAX,
    );
}

/// Minimizes only faults and edits.
fn minimize_faults(trials: &mut Minimizer<'_>) {
    run_to_fixpoint(trials, |trials| {
        minimize_events(trials);
        minimize_edits(trials);
    });
}

/// Runs the passes that make later runs shorter.
fn shorten_run(trials: &mut Minimizer<'_>) {
    try_counterexample_only(trials);
    minimize_final_phase(trials);
    minimize_events(trials);
    shorten_main_phase(trials);
}

fn minimize_parts(trials: &mut Minimizer<'_>) {
    remove_parts(trials);
    round_times(trials);
    // Some parts that were needed before the times were rounded may now be removable.
    run_to_fixpoint(trials, |trials| {
        minimize_events(trials);
        minimize_edits(trials);
        minimize_operations(trials);
        minimize_manual_actions(trials);
    });
}

fn remove_parts(trials: &mut Minimizer<'_>) {
    run_to_fixpoint(trials, |trials| {
        minimize_operations(trials);
        minimize_manual_actions(trials);
        minimize_events(trials);
        minimize_edits(trials);
        minimize_fault_targets(trials);
    });
}

/// Repeats `pass` until the plan stops changing, since removing one part can make another
/// unnecessary.
fn run_to_fixpoint(trials: &mut Minimizer<'_>, pass: impl Fn(&mut Minimizer<'_>)) {
    loop {
        let before = trials.best_plan().digest();
        pass(trials);
        if trials.best_plan().digest() == before {
            return;
        }
    }
}

/// Removes as many items as possible: all at once, then halves, quarters and so on, down to single
/// items. `is_enough` returns whether the remaining items still cause the violation.
pub(crate) fn minimize_list<T: Clone>(
    mut items: Vec<T>,
    mut is_enough: impl FnMut(&[T]) -> bool,
) -> Vec<T> {
    if items.is_empty() || is_enough(&[]) {
        return Vec::new();
    }
    let mut size = items.len().div_ceil(2);
    loop {
        let (mut at, mut has_changed) = (0, false);
        while at < items.len() && items.len() > 1 {
            let end = (at + size).min(items.len());
            let rest = [&items[..at], &items[end..]].concat();
            if !rest.is_empty() && is_enough(&rest) {
                (items, has_changed) = (rest, true);
            } else {
                at = end;
            }
        }
        if size == 1 && !has_changed {
            return items;
        }
        size = size.div_ceil(2);
    }
}

pub(super) fn minimize_events(trials: &mut Minimizer<'_>) {
    let all = trials.best_plan().events.clone();
    minimize_list(all, |rest| trials.try_change(|plan| plan.events = rest.to_vec()));
}

fn minimize_edits(trials: &mut Minimizer<'_>) {
    let all = trials.best_plan().edits.clone();
    minimize_list(all, |rest| trials.try_change(|plan| plan.edits = rest.to_vec()));
}

/// Tries a plan with only the operations that prove the anomaly.
fn try_counterexample_only(trials: &mut Minimizer<'_>) {
    let (plan, checked) = (trials.best_plan(), trials.best_run());
    let is_slot =
        |event: &&Event| event.kind == Kind::Invoke && event.process.is_client() && !event.is_final;
    // Slots are used in order, so the n-th operation roughly corresponds to the n-th slot.
    let invoked: Vec<u64> =
        checked.history.events.iter().filter(is_slot).map(|it| it.index).collect();
    let Some(anomaly) = trials.violation().anomalies(checked).next() else { return };
    let ops = anomaly.core.as_ref().map_or(&anomaly.ops, |core| &core.ops);
    let proof: SortedSet<usize> =
        ops.iter().filter_map(|op| invoked.binary_search(&op.invoke).ok()).collect();
    let slots = used_slots(plan);
    let slots: Vec<u64> = proof.iter().filter_map(|nth| slots.get(*nth).copied()).collect();
    if !slots.is_empty() {
        trials.try_change(|plan| restrict_to_slots(&mut plan.ops, &slots));
    } else if let Some(all) = &plan.knobs.clients.asks {
        let requests = proof.iter().filter_map(|nth| all.get(*nth).cloned()).collect();
        trials.try_change(|plan| plan.knobs.clients.asks = Some(requests));
    }
}

/// Removes the final requests and shortens the recovery time, unless they are needed to expose the
/// violation.
fn minimize_final_phase(trials: &mut Minimizer<'_>) {
    if trials.best_plan().knobs.clients.progress {
        trials.try_change(|plan| plan.knobs.clients.progress = false);
    }
    // In a hunt, a shorter recovery could replace the violation with a false alarm.
    if has_final_phase(trials.best_plan()) && !trials.best_plan().knobs.hunt {
        let longest = trials.best_plan().phases.recovery_ms;
        let mut shorter = [1_000, 2_000, 5_000].into_iter().filter(|ms| *ms < longest);
        shorter.find(|ms| trials.try_change(|plan| plan.phases.recovery_ms = *ms));
    }
}

/// Ends the main phase soon after the violation.
fn shorten_main_phase(trials: &mut Minimizer<'_>) {
    if let Some(ms) = last_operation_ms(trials)
        && ms < trials.best_plan().phases.main_ms
    {
        trials.try_change(|plan| plan.phases.main_ms = ms);
    }
    // Binary search for the shortest length that still reproduces the violation.
    let (mut short, mut long) = (0, trials.best_plan().phases.main_ms);
    while long - short > (long / 8).max(1) {
        let ms = short.midpoint(long);
        match trials.try_change(|plan| plan.phases.main_ms = ms) {
            true => long = ms,
            false => short = ms,
        }
    }
}

/// Returns when the operations of the earliest anomaly had all completed, in ms since the start.
fn last_operation_ms(trials: &Minimizer<'_>) -> Option<u64> {
    let events = &trials.best_run().history.events;
    let ended = |index: u64| events.iter().find(|event| event.index == index);
    let anomalies = trials.violation().anomalies(trials.best_run());
    let ends = anomalies.filter_map(|anomaly| {
        let last = anomaly.ops.iter().map(|op| op.index).max()?;
        ended(last).map(|event| event.time)
    });
    ends.min().map(|ns| ns / 1_000_000 + 1)
}

/// Returns the operation slots that a plan uses.
fn used_slots(plan: &Plan) -> Vec<u64> {
    (plan.ops.from..plan.ops.to).filter(|slot| plan.ops.has_slot(*slot)).collect()
}

fn minimize_operations(trials: &mut Minimizer<'_>) {
    let all = used_slots(trials.best_plan());
    let left =
        minimize_list(all, |rest| trials.try_change(|plan| restrict_to_slots(&mut plan.ops, rest)));
    // The random draws of the final requests are keyed relative to the last slot.
    if let Some(last) = left.last() {
        trials.try_change(|plan| {
            plan.ops.to = last + 1;
            restrict_to_slots(&mut plan.ops, &left);
        });
    }
}

/// Minimizes manual requests, load changes and late deliveries.
fn minimize_manual_actions(trials: &mut Minimizer<'_>) {
    if let Some(requests) = trials.best_plan().knobs.clients.asks.clone() {
        minimize_list(requests, |rest| {
            trials.try_change(|plan| plan.knobs.clients.asks = Some(rest.to_vec()))
        });
    }
    minimize_list(trials.best_plan().knobs.clients.loads.clone(), |rest| {
        trials.try_change(|plan| plan.knobs.clients.loads = rest.to_vec())
    });
    minimize_late_deliveries(trials);
}

fn minimize_late_deliveries(trials: &mut Minimizer<'_>) {
    minimize_list(trials.best_plan().knobs.late.clone(), |rest| {
        trials.try_change(|plan| plan.knobs.late = rest.to_vec())
    });
}

fn restrict_to_slots(ops: &mut OpsPlan, slots: &[u64]) {
    ops.without = Vec::new();
    let is_all = slots.len() as u64 == ops.to - ops.from;
    ops.only = if is_all { Vec::new() } else { slots.to_vec() };
    if slots.is_empty() {
        ops.to = ops.from;
    }
}

/// Reduces the targets and severity of each fault, which makes the run easier to follow.
pub(super) fn minimize_fault_targets(trials: &mut Minimizer<'_>) {
    for at in 0..trials.best_plan().events.len() {
        let param = |trials: &Minimizer<'_>, name: &str| {
            trials.best_plan().events[at].parameters.get(name).cloned()
        };
        if let Some(Value::Array(nodes)) = param(trials, "nodes") {
            minimize_list(nodes, |rest| {
                !rest.is_empty()
                    && trials.try_change(|plan| set_event_param(plan, at, "nodes", rest.into()))
            });
        }
        if param(trials, "power") == Some(Value::Bool(true)) {
            trials.try_change(|plan| set_event_param(plan, at, "power", false.into()));
        }
    }
}

fn set_event_param(plan: &mut Plan, event: usize, name: &str, value: Value) {
    plan.events[event].parameters.insert(name.to_owned(), value);
}

/// Rounds times, as coarsely as possible.
fn round_times(trials: &mut Minimizer<'_>) {
    for at in 0..trials.best_plan().events.len() {
        round_number(trials, |plan| plan.events[at].at_us.as_mut());
        round_number(trials, |plan| Some(&mut plan.events[at].for_us));
    }
    round_number(trials, |plan| Some(&mut plan.phases.main_ms));
}

/// Rounding steps, from coarsest to finest.
const ROUNDING_STEPS: [u64; 6] = [1_000_000, 100_000, 10_000, 1_000, 100, 10];

fn round_number(trials: &mut Minimizer<'_>, number: impl Fn(&mut Plan) -> Option<&mut u64>) {
    let mut plan = trials.best_plan().clone();
    let Some(exact) = number(&mut plan).map(|number| *number) else { return };
    for step in ROUNDING_STEPS.into_iter().filter(|step| *step <= exact) {
        if exact.is_multiple_of(step) {
            return;
        }
        let up = exact.next_multiple_of(step);
        // Never round to zero, which would remove the fault or phase.
        for rounded in [up - step, up].into_iter().filter(|rounded| *rounded > 0) {
            let is_adopted = trials.try_change(|plan| {
                if let Some(number) = number(plan) {
                    *number = rounded;
                }
            });
            if is_adopted {
                return;
            }
        }
    }
}
