//! Determines which faults took effect and when they were in force.

use std::collections::BTreeMap;

use squall_check::text::{AppliedFault, FaultEffect};
use squall_check::{FaultSpan, Outcome, Reason, ReasonCode, Verdict};
use squall_collections::{SortedMap, SortedSet, sort};
use squall_history::Value;
use squall_node::ActorId;
use squall_world::faults::{self, FAULTS, Family, Fault, FaultAction, FaultKind};
use squall_world::{
    ClockKind, End, EventPlan, HistoryRecord, LifecycleTransition, Plan, RecordKind, node_id,
};

pub use crate::plan::server_faults::POWER;
use crate::run::clients::Timeouts;
use crate::verdict::observations::{Observation, describe_idle_faults};
use crate::verdict::run_record::RunRecord;

/// The advice for a test in which a requested fault never took effect.
pub const IDLE_FAULT_REMEDY: &str =
    "run longer (--time-limit), lower --nemesis-interval, or remove it from --nemesis";
const NO_DISK_REMEDY: &str = "choose other faults: disk faults do not apply to external programs";

/// Returns the periods in which faults were in force.
///
/// - A fault is in force from its start to its end, provided that it affects a node.
/// - A restarted node counts as down until it responds to `init` or that request times out. Missing
///   responses in that period are attributed to the kill.
pub(crate) fn compute_spans(plan: &Plan, recorded: &[HistoryRecord]) -> Vec<FaultSpan> {
    let mut open: SortedMap<usize, u64> = SortedMap::new();
    let mut starting: SortedMap<ActorId, u64> = SortedMap::new();
    let mut spans = Vec::new();
    for HistoryRecord { time_ns: now, what } in recorded {
        match *what {
            RecordKind::Op(_) | RecordKind::Fault { strikes: false, .. } => {}
            RecordKind::Edited { until_ns } => {
                spans.push(FaultSpan { begin_ns: *now, end_ns: until_ns });
            }
            RecordKind::Fault { event, begins: true, .. } => drop(open.insert(event, *now)),
            RecordKind::Fault { event, begins: false, .. } => {
                let ended = open.remove(&event);
                spans.extend(ended.map(|begin_ns| FaultSpan { begin_ns, end_ns: *now }));
            }
            RecordKind::Life { node, turn: LifecycleTransition::Started } => {
                starting.insert(node, *now);
            }
            RecordKind::Life {
                node,
                turn: LifecycleTransition::Ready | LifecycleTransition::Ended,
            } => {
                let started = starting.remove(&node);
                spans.extend(started.map(|begin_ns| startup_span(plan, begin_ns, *now)));
            }
        }
    }
    spans.extend(open.into_values().map(|begin_ns| FaultSpan { begin_ns, end_ns: u64::MAX }));
    spans.extend(starting.into_values().map(|begin_ns| startup_span(plan, begin_ns, u64::MAX)));
    sort::ascending(&mut spans);
    spans
}

/// Describes the faults of a run whose periods appear in `in_force`.
pub(crate) fn describe_applied_faults(
    plan: &Plan,
    recorded: &[HistoryRecord],
    in_force: &[FaultSpan],
) -> Vec<AppliedFault> {
    let mut struck: Vec<(usize, FaultSpan)> = Vec::new();
    for HistoryRecord { time_ns: now, what } in recorded {
        let RecordKind::Fault { event, begins, .. } = *what else { continue };
        if begins {
            struck.push((event, FaultSpan { begin_ns: *now, end_ns: u64::MAX }));
        } else if let Some((_, span)) = struck.iter_mut().rev().find(|(begun, _)| *begun == event) {
            span.end_ns = *now;
        }
    }
    struck.retain(|(_, span)| in_force.contains(span));
    let describe = |(event, span): (usize, FaultSpan)| {
        let text = describe_fault(plan, event) + describe_wait(plan, &plan.events[event]);
        AppliedFault { text, span }
    };
    struck.into_iter().map(describe).collect()
}

/// Returns a suffix for the description of a fault that crashes a server only after its start.
fn describe_wait(plan: &Plan, event: &EventPlan) -> &'static str {
    let loses_power = event.parameters.get("power") == Some(&true.into());
    match event.fault() {
        _ if !plan.has_servers() => "",
        fault if fault.needs_file_hooks() => " (first waits for a file operation)",
        fault if fault.tears_writes() => " (first waits for a write)",
        fault if fault.kind == FaultKind::Kill && loses_power => " (first waits for a sync)",
        _ => "",
    }
}

/// Returns the effect of a fault, given the name of its start event in a history.
pub(crate) fn fault_effect(begin: &str) -> Option<FaultEffect> {
    let fault = FAULTS.iter().find(|fault| fault.ops.0 == begin)?;
    Some(match fault.family {
        Family::Partition => FaultEffect::Partition,
        Family::Crash => FaultEffect::Restart,
        Family::Pause => FaultEffect::Pause,
        Family::Loss => FaultEffect::Loss,
        Family::Duplication => FaultEffect::Repetition,
        _ => return None,
    })
}

/// Maximum length of the list of blocked pairs in the description of a ring partition.
const PAIRS_MAX: usize = 60;

/// Describes a fault and its targets, such as `power loss n1 n2`.
pub(crate) fn describe_fault(plan: &Plan, event: usize) -> String {
    let event = &plan.events[event];
    let parameters = serde_json::Value::Object(event.parameters.clone());
    let (what, targets) = (event.kind, squall_view::format_targets(&parameters.to_string()));
    match event.to_action(&|name| node_id(&plan.nodes, name)) {
        _ if what == FaultKind::Command => format!("{} {targets}", fault_name(plan, event)),
        _ if event.fault().tears_writes() && plan.has_servers() => {
            format!("torn write {targets}")
        }
        Ok(FaultAction::Disturb(_)) => format!("{what} messages of {targets}"),
        Ok(FaultAction::Down { power: true, .. })
            if plan.clock == ClockKind::Virtual || plan.has_servers() =>
        {
            format!("power loss {targets}")
        }
        // The description of the targets already shows the partition's shape.
        _ if what == FaultKind::PartitionOneWay => targets,
        _ if event.parameters.contains_key("blocked") && targets.len() > PAIRS_MAX => {
            "partition: every node sees a different majority".to_owned()
        }
        Ok(FaultAction::Cut(_)) => format!("partition {targets}"),
        _ => format!("{what} {targets}"),
    }
}

/// Returns the period in which a node may still be starting.
fn startup_span(plan: &Plan, begin_ns: u64, end_ns: u64) -> FaultSpan {
    let longest = Timeouts::from_knobs(&plan.knobs).init.0;
    FaultSpan { begin_ns, end_ns: end_ns.min(begin_ns.saturating_add(longest)) }
}

/// Returns the name by which the user asked for a fault.
#[must_use]
pub fn fault_name(plan: &Plan, event: &EventPlan) -> String {
    let param = |name: &str| {
        event.parameters.get(name).filter(|_| plan.has_servers() || plan.knobs.nodes.power)
    };
    // In a hunt on programs that sync, every kill between writes has a power loss.
    let is_plain_crash = event.kind == FaultKind::Kill
        || event.kind == FaultKind::KillBetweenWrites && plan.has_servers();
    let name = match param("name").and_then(serde_json::Value::as_str) {
        Some(command) => command,
        None if is_plain_crash && param("power") == Some(&true.into()) => POWER,
        None => event.kind.name(),
    };
    if plan.targets_leader(event) { format!("{name}-leader") } else { name.to_owned() }
}

/// Counts the faults that took effect, by kind. `idle` lists the ids of those that tested nothing.
pub(crate) fn count_applied_faults(
    plan: &Plan,
    recorded: &[HistoryRecord],
    idle: &[u64],
) -> BTreeMap<String, u64> {
    let mut counts = BTreeMap::new();
    for entry in recorded {
        if let RecordKind::Fault { event, begins: true, strikes: true } = entry.what
            && !idle.contains(&plan.events[event].id)
        {
            *counts.entry(fault_name(plan, &plan.events[event])).or_insert(0) += 1;
        }
    }
    counts
}

/// Counts the plan's edits that matched a message.
pub(crate) fn count_applied_edits(recorded: &[HistoryRecord]) -> u64 {
    let is_edit = |entry: &&HistoryRecord| matches!(entry.what, RecordKind::Edited { .. });
    recorded.iter().filter(is_edit).count() as u64
}

/// Returns whether `fault` can affect no node in the plan, because it needs a simulated disk and
/// external programs have none.
#[must_use]
pub fn is_fault_inapplicable(plan: &Plan, fault: &str) -> bool {
    let knobs = &plan.knobs;
    faults::find(fault).is_some_and(Fault::needs_simulated_disk)
        && plan.nodes.iter().all(|node| knobs.is_program(node))
}

/// Returns a `not exercised` outcome if none of the plan's faults took effect, or if one of those
/// that the user asked for did not.
pub(crate) fn not_exercised_outcome(plan: &Plan, run: &RunRecord) -> Option<Outcome> {
    let (counts, checks) = (&run.fault_counts, &plan.knobs.checks);
    let outcome = check_planned_faults(plan, counts).or_else(|| {
        let text = describe_idle_faults(&checks.requested_faults, counts, &checks.accepted)?;
        let is_futile = checks.requested_faults.iter().any(|it| is_fault_inapplicable(plan, it));
        let remedy = if is_futile { NO_DISK_REMEDY } else { IDLE_FAULT_REMEDY };
        (run.end == End::Done).then(|| idle_outcome(text, remedy))
    })?;

    let text = outcome.reason.as_ref().map_or("", |reason| &reason.text);
    let is_accepted = Observation::IdleFault.find_acceptance(text, &checks.accepted).is_some();
    (!is_accepted).then_some(outcome)
}

fn check_planned_faults(plan: &Plan, counts: &BTreeMap<String, u64>) -> Option<Outcome> {
    if let Some(outcome) = super::servers::check_faults_exercised(plan, counts) {
        return Some(outcome);
    } else if plan.events.is_empty() || !counts.is_empty() {
        return None;
    }
    let planned: SortedSet<_> = plan.events.iter().map(|event| fault_name(plan, event)).collect();
    let planned: Vec<_> = planned.into_iter().collect();
    let waited = plan.events.iter().all(|event| event.when.is_some());
    let how_to_decide = if plan.has_servers() {
        "run longer (--time-limit); a network fault also needs traffic between the nodes"
    } else if waited {
        "make sure that the faults' triggers occur: compare \"when\" in the plan with the trace"
    } else if planned.iter().all(|name| is_fault_inapplicable(plan, name)) {
        NO_DISK_REMEDY
    } else {
        "use more nodes (--node-count) or more time (--time-limit)"
    };
    Some(idle_outcome(format!("no fault took effect: {}", planned.join(", ")), how_to_decide))
}

fn idle_outcome(text: String, how_to_decide: &str) -> Outcome {
    let how_to_decide = how_to_decide.to_owned();
    Outcome {
        verdict: Verdict::NotExercised,
        result: Value::Nil,
        anomalies: Vec::new(),
        reason: Some(Reason { code: ReasonCode::Empty, text, how_to_decide, numbers: Vec::new() }),
        problems: Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use squall_node::Random;

    use super::*;

    #[test]
    fn every_fault_makes_the_trouble_of_its_act() {
        let nodes = ["n1", "n2", "n3", "n4", "n5"].map(str::to_owned);
        for fault in FAULTS {
            let parameters = (fault.draw)(&mut Random::new(1), &nodes);
            let act = (fault.load)(&parameters, &|name| node_id(&nodes, name))
                .expect("a fault can load the parameters that it drew");
            let effect = match act {
                FaultAction::Cut(_) => Some(FaultEffect::Partition),
                FaultAction::Down { .. } => Some(FaultEffect::Restart),
                FaultAction::Pause(_) => Some(FaultEffect::Pause),
                FaultAction::Disturb(disturbance) => match disturbance.effect {
                    faults::NetworkFaultEffect::Loss => Some(FaultEffect::Loss),
                    faults::NetworkFaultEffect::Copy => Some(FaultEffect::Repetition),
                    faults::NetworkFaultEffect::Delay => None,
                },
                _ => None,
            };
            assert_eq!(fault_effect(fault.ops.0), effect, "{}", fault.name);
        }
    }
}
