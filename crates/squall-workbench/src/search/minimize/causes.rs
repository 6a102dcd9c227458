//! The passes that remove whole groups of requests and periods of time, guided by the operations
//! that prove the violation. One of them can save hundreds of attempts on single requests.

use squall_collections::SortedSet;
use squall_history::{Event, History, Kind, Value};
use squall_world::Plan;

use super::minimizer::Minimizer;
use super::violation::ViolationKind;
use crate::plan::manual::ManualActions;
use crate::verdict::check::CheckedRun;

/// The fields in which a request that is a map names its key.
const KEY_FIELDS: [&str; 2] = ["key", "room"];
/// The time that a run keeps before the first request that it needs, in µs. Nodes may have to elect
/// a leader meanwhile.
const LEAD_TIME_US: u64 = 1_000_000;
/// Moving a run in time changes the order of its timers and messages. If the violation disappears,
/// it is tried with each of these further offsets, in µs.
const NEARBY_OFFSETS_US: [u64; 4] = [0, 7_000, 31_000, 113_000];
/// The start of a run is cut only if that saves at least this long, in µs.
const CUT_US_MIN: u64 = 500_000;

/// A way in which a request can be related to the operations that prove a violation.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Involvement {
    Key,
    Node,
    Client,
}

impl Involvement {
    pub(crate) const ALL: [Self; 3] = [Self::Key, Self::Node, Self::Client];

    /// Returns for each request before the final ones whether it is involved. If the violation has
    /// no proof, all are.
    pub(crate) fn select(self, violation: &ViolationKind, checked: &CheckedRun) -> Vec<bool> {
        let proof = proof(violation, checked);
        let proof_keys = Vec::from_iter(proof.iter().flat_map(|event| keys(&event.value)));
        let is_involved = |request: &Event| match self {
            _ if proof.is_empty() => true,
            Self::Key => {
                proof_keys.is_empty()
                    || keys(&request.value).iter().any(|key| proof_keys.contains(key))
            }
            Self::Node => proof.iter().any(|event| event.node == request.node),
            Self::Client => proof.iter().any(|event| event.process == request.process),
        };
        requests(&checked.history).map(is_involved).collect()
    }
}

/// Returns the clients' invocations before the final ones.
pub(super) fn requests(history: &History) -> impl Iterator<Item = &Event> {
    let invocations = history.events.iter().filter(|event| event.kind == Kind::Invoke);
    invocations.filter(|event| event.process.is_client() && !event.is_final)
}

/// Returns the invocations that prove the violation.
fn proof<'c>(violation: &ViolationKind, checked: &'c CheckedRun) -> Vec<&'c Event> {
    let Some(anomaly) = violation.anomalies(checked).next() else { return Vec::new() };
    let is_proof = |event: &&Event| anomaly.ops.iter().any(|op| op.invoke == event.index);
    checked.history.events.iter().filter(is_proof).collect()
}

/// Returns the keys of a request: `[key, value]`, a transaction of `[f, key, value]`, or a map.
fn keys(request: &Value) -> Vec<&Value> {
    match request.as_list() {
        Some(steps @ [first, ..]) if first.as_list().is_some() => {
            steps.iter().filter_map(|step| step.as_list()?.get(1)).collect()
        }
        Some([key, _]) => vec![key],
        _ => KEY_FIELDS.iter().filter_map(|field| request.get(field)).collect(),
    }
}

/// Removes the manual requests for the keys, nodes and clients that the violation does not involve.
pub(super) fn keep_involved_requests(trials: &mut Minimizer<'_>) {
    for involvement in Involvement::ALL {
        keep_requests(trials, involvement.select(trials.violation(), trials.best_run()));
    }
}

/// Tries to do without each node's manual requests, apart from those that prove the violation.
pub(super) fn remove_requests_by_node(trials: &mut Minimizer<'_>) {
    for node in trials.best_plan().nodes.clone() {
        let checked = trials.best_run();
        let proof = proof(trials.violation(), checked);
        let is_kept = |request: &Event| {
            request.node.as_deref() != Some(&node)
                || proof.iter().any(|it| it.index == request.index)
        };
        let kept = requests(&checked.history).map(is_kept).collect();
        keep_requests(trials, kept);
    }
}

/// Tries a plan with only some of its manual requests. `kept` has an element for each one that was
/// sent.
fn keep_requests(trials: &mut Minimizer<'_>, kept: Vec<bool>) {
    let mut kept = kept.into_iter();
    trials.try_change(|plan| {
        let main_us = plan.phases.main_ms * 1_000;
        update_actions(plan, |actions| {
            let Some(requests) = &mut actions.asks else { return };
            requests.retain(|request| request.at_us < main_us);
            // A request is skipped if all its node's clients are busy, and the lists then differ.
            if requests.len() == kept.len() {
                requests.retain(|_| kept.next() == Some(true));
            }
        });
    });
}

/// Tries to do without each kind of fault.
pub(super) fn remove_fault_kinds(trials: &mut Minimizer<'_>) {
    let kinds = SortedSet::from_iter(trials.best_plan().events.iter().map(|it| it.kind));
    for kind in kinds {
        trials.try_change(|plan| plan.events.retain(|event| event.kind != kind));
    }
}

/// Ends the run as soon as the violation has occurred, unless that takes the final requests.
pub(super) fn cut_end(trials: &mut Minimizer<'_>) {
    let checked = trials.best_run();
    let ends = trials.violation().anomalies(checked).filter_map(|anomaly| {
        let last = anomaly.ops.iter().map(|op| op.index).max()?;
        checked.history.events.iter().find(|event| event.index == last).map(|event| event.time)
    });
    let end_us = ends.min().map(|ns| ns.saturating_sub(trials.main_phase_start_ns) / 1_000 + 1);

    trials.try_change(|plan| {
        plan.knobs.clients.safety_only = true;
        plan.knobs.clients.progress = false;
        let Some(end_us) = end_us else { return };

        // A response may arrive after the main phase, whose last requests then come too late.
        plan.phases.main_ms = end_us / 1_000 + 1;
        plan.events.retain(|event| event.at_us.is_none_or(|at_us| at_us < end_us));
        update_actions(plan, |actions| {
            actions.finish_us = Some(end_us);
            actions.asks.iter_mut().for_each(|all| all.retain(|request| request.at_us < end_us));
        });
    });
}

/// Removes as much as possible of the time before the violation, with its requests and faults.
pub(super) fn cut_start(trials: &mut Minimizer<'_>) {
    if trials.best_plan().knobs.clients.asks.is_none() {
        return;
    }
    let times = proof(trials.violation(), trials.best_run()).into_iter().map(|event| event.time);
    let first_ns = times.min().unwrap_or(u64::MAX).saturating_sub(trials.main_phase_start_ns);
    // If the final requests prove the violation, the end of the main phase must still cause it.
    let main_us = trials.best_plan().phases.main_ms * 1_000;
    let mut longest_us = if first_ns / 1_000 < main_us { first_ns / 1_000 } else { main_us / 2 };

    // The cause may precede the proof by any time, so this halves the cut after each failure.
    let mut cut_us = longest_us;
    while cut_us >= CUT_US_MIN {
        let is_cut = NEARBY_OFFSETS_US
            .into_iter()
            .any(|offset_us| trials.try_change(|plan| remove_start(plan, cut_us, offset_us)));
        if is_cut {
            let moved_us = cut_us.saturating_sub(LEAD_TIME_US);
            longest_us -= moved_us;
        }
        cut_us = (cut_us / 2).min(longest_us);
    }
}

/// Removes what happens before `cut_us`, and moves the rest to the start of the run.
fn remove_start(plan: &mut Plan, cut_us: u64, offset_us: u64) {
    let moved_us = cut_us.saturating_sub(LEAD_TIME_US);
    let shift = |at_us: u64| at_us.saturating_sub(moved_us) + offset_us;

    plan.events.retain(|event| event.at_us.is_none_or(|at_us| at_us + event.for_us > cut_us));
    for event in &mut plan.events {
        if let Some(at_us) = event.at_us {
            event.for_us -= moved_us.saturating_sub(at_us);
            event.at_us = Some(shift(at_us));
        }
    }

    plan.phases.main_ms = shift(plan.phases.main_ms * 1_000).div_ceil(1_000);
    update_actions(plan, |actions| {
        actions.finish_us = actions.finish_us.map(shift);
        if let Some(requests) = &mut actions.asks {
            requests.retain(|request| request.at_us >= cut_us);
            requests.iter_mut().for_each(|request| request.at_us = shift(request.at_us));
        }
    });
}

fn update_actions(plan: &mut Plan, update: impl FnOnce(&mut ManualActions)) {
    let mut actions = ManualActions::from_plan(plan);
    update(&mut actions);
    actions.write_to(plan);
}
