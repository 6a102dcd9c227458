//! What the faults of a run imply about each node's health.

use squall_collections::SortedSet;
use squall_history::{Event, Value};
use squall_workload::CheckerInput;
use squall_world::faults::{FAULTS, Family, FaultKind};

/// A failure detector must tolerate this much message loss, in parts per million.
const LOSS_PPM_MAX: u64 = 200_000;

/// A fault of the run.
pub(super) struct Fault<'h> {
    pub(super) begin_ns: u64,
    /// The earliest and the latest end. They differ if several faults began at the same time, or
    /// if a kill may have ended a pause.
    pub(super) end_ns: [u64; 2],
    pub(super) effect: FaultEffect<'h>,
}

pub(super) enum FaultEffect<'h> {
    Kill(SortedSet<&'h str>),
    Pause(SortedSet<&'h str>),
    /// These links are cut, each given as its sender and its receiver.
    Cut(SortedSet<(&'h str, &'h str)>),
    /// No timeout can be expected to work: messages are late, too many are lost, or clocks drift.
    Asynchrony,
}

/// Returns the faults that matter to a failure detector.
pub(super) fn relevant_faults<'h>(seen: &CheckerInput<'h>) -> Vec<Fault<'h>> {
    let events = seen.history.events.iter().filter(|event| !event.process.is_client());
    let fault = |event: &'h Event| {
        let spans = seen.faults.iter().filter(|span| span.begin_ns == event.time);
        let ends = spans.map(|span| span.end_ns);
        let mut end_ns = [ends.clone().min()?, ends.max()?];
        // The second of a fault's two start events has its targets.
        let targets = event.value.as_list()?;
        let effect = match FAULTS.iter().find(|kind| kind.ops.0 == event.f)?.family {
            Family::Crash => FaultEffect::Kill(node_names(targets).collect()),
            Family::Pause => FaultEffect::Pause(node_names(targets).collect()),
            Family::Loss if is_light_loss(seen, end_ns[1] - event.time) => return None,
            Family::Loss | Family::Delay | Family::ClockSkew => FaultEffect::Asynchrony,
            Family::Duplication => {
                end_ns[1] = end_ns[1].saturating_add(longest_duplicate_delay(seen)?);
                FaultEffect::Asynchrony
            }
            _ => FaultEffect::Cut(parse_blocked_links(targets.get(1)?)?),
        };
        Some(Fault { begin_ns: event.time, end_ns, effect })
    };
    let mut faults: Vec<_> = events.filter_map(fault).collect();
    for at in 0..faults.len() {
        let resumed = faults.iter().filter_map(|other| pause_interrupted_at(&faults[at], other));
        faults[at].end_ns[0] = resumed.fold(faults[at].end_ns[0], u64::min);
    }
    faults
}

/// Returns the time at which a kill hits a paused node, which then restarts without the pause.
fn pause_interrupted_at(pause: &Fault<'_>, kill: &Fault<'_>) -> Option<u64> {
    let (FaultEffect::Pause(paused), FaultEffect::Kill(killed)) = (&pause.effect, &kill.effect)
    else {
        return None;
    };
    let is_hit = kill.end_ns[1] > pause.begin_ns && !paused.is_disjoint(killed);
    is_hit.then_some(kill.begin_ns)
}

fn node_names(list: &[Value]) -> impl Iterator<Item = &str> {
    list.iter().filter_map(Value::as_text)
}

/// Reads a map from each node to the set of nodes that it cannot receive from.
fn parse_blocked_links(blocked: &Value) -> Option<SortedSet<(&str, &str)>> {
    let Value::Map(pairs) = blocked else { return None };
    let mut links = SortedSet::new();
    for (receiver, senders) in pairs.iter() {
        let (Some(receiver), Value::Set(senders)) = (receiver.as_text(), senders) else { continue };
        links.extend(node_names(senders).map(|sender| (sender, receiver)));
    }
    Some(links)
}

/// The history has no loss rate, so the plan's event is identified by its duration.
fn is_light_loss(seen: &CheckerInput<'_>, duration_ns: u64) -> bool {
    let events = seen.plan.events.iter();
    let events = events.filter(|it| it.kind == FaultKind::Drop && it.for_us == duration_ns / 1_000);
    let rate = events.filter_map(|event| event.parameters.get("ppm")?.as_u64()).max();
    rate.is_some_and(|ppm| ppm <= LOSS_PPM_MAX)
}

/// Returns the longest delay of a duplicate in ns, unless all are short. A late one can make a dead
/// node appear alive to a node that has restarted.
fn longest_duplicate_delay(seen: &CheckerInput<'_>) -> Option<u64> {
    let events = seen.plan.events.iter().filter(|event| event.kind == FaultKind::Dup);
    let longest_us = events.filter_map(|event| event.parameters.get("by_us")?[1].as_u64()).max();
    longest_us.filter(|us| *us > 1_000_000).map(|us| us.saturating_mul(1_000))
}

/// Returns those of the `running` nodes that can exchange messages with a majority of the cluster.
/// Any two of them can communicate, at least through a third node.
pub(super) fn majority_connected_nodes<'h>(
    running: &SortedSet<&'h str>,
    cut: &SortedSet<(&'h str, &'h str)>,
    cluster_size: usize,
) -> SortedSet<&'h str> {
    let is_linked = |a, b| !cut.contains(&(a, b)) && !cut.contains(&(b, a));
    let reach = |node| match cut.is_empty() {
        true => running.len(),
        false => running.iter().filter(|other| is_linked(node, **other)).count(),
    };
    running.iter().copied().filter(|node| 2 * reach(*node) > cluster_size).collect()
}
