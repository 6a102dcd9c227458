//! The checker of `membership`.
//!
//! Each view is judged by the faults in the period before it, which lasts 10 s for each decimal
//! digit of the cluster's size. A node is *healthy* if it was running and connected to a majority
//! throughout that period. Only the views of healthy nodes are judged, and only if they are a
//! majority.
//!
//! | class | rule |
//! |---|---|
//! | `undetected-failure` | the view has a node that was down or unable to send to the majority for the whole period |
//! | `false-death` | the view lacks a healthy node. A node that was paused or cut off may have accused others wrongly, so such periods are exempt |
//!
//! A detector slows down while it doubts its own health, so it gets two periods for a failure that
//! closely follows another fault. Periods with delays, late duplicates, clock skew or more than 20
//! % loss are not judged.

use squall_check::{Anomaly, Class, OpRef, Outcome};
use squall_collections::{SortedMap, SortedSet};
use squall_history::{Kind, Operation};
use squall_workload::CheckerInput;

use super::faults::{self, Fault, FaultEffect};

const SECOND_NS: u64 = 1_000_000_000;
const SECONDS_PER_DIGIT: u64 = 10;

static UNDETECTED_FAILURE: Class = Class::new(
    "undetected-failure",
    3,
    "A node was still listed as alive long after it had failed.",
    "Make sure that every node is probed, that suspicions expire, and that the news spreads.",
);
static FALSE_DEATH: Class = Class::new(
    "false-death",
    3,
    "A healthy node was missing from another healthy node's view.",
    "Probe through other nodes, let a suspect refute the suspicion, and keep contacting the dead.",
);

/// What the faults in a period require of the views.
struct ExpectedView<'h> {
    healthy: SortedSet<&'h str>,
    /// Whether a view must have all healthy nodes.
    is_settled: bool,
}

pub(super) fn check(seen: &CheckerInput<'_>) -> Outcome {
    let nodes: SortedSet<&str> = seen.plan.nodes.iter().map(String::as_str).collect();
    let period_ns = u64::from(nodes.len().max(1).ilog10() + 1) * SECONDS_PER_DIGIT * SECOND_NS;
    let (faults, operations) = (faults::relevant_faults(seen), seen.history.operations());
    let failed: Vec<_> = faults.iter().map(|fault| failed_nodes(&nodes, fault)).collect();
    // Many views share their faults, and working out the connectivity takes quadratic time.
    let mut known: SortedMap<Vec<usize>, ExpectedView<'_>> = SortedMap::new();
    let (mut anomaly, mut detection_ns, mut views) = (None, 0, 0);
    for op in operations.list.iter().filter(|op| op.outcome() == Kind::Ok) {
        let (begin, end) = (op.invocation.time, op.last_event().time);
        let overlaps = |at: &usize| {
            faults[*at].begin_ns <= end && faults[*at].end_ns[1].saturating_add(period_ns) > begin
        };
        let recent: Vec<usize> = (0..faults.len()).filter(overlaps).collect();
        let expected = known
            .entry(recent.clone())
            .or_insert_with(|| expected_view(&nodes, recent.iter().map(|at| &faults[*at].effect)));
        views += 1;
        let observer = op.last_event().node.as_deref().or(op.invocation.node.as_deref());
        let Some(observer) = observer.filter(|name| expected.healthy.contains(name)) else {
            continue;
        };
        let view = op.value().as_list().unwrap_or_default();
        let view: SortedSet<&str> = view.iter().filter_map(|name| name.as_text()).collect();
        for &at in recent.iter().filter(|at| faults[**at].end_ns[0] > end) {
            let Some(node) = failed[at].intersection(&view).next() else { continue };
            let waited_ns = begin.saturating_sub(faults[at].begin_ns);
            detection_ns = detection_ns.max(waited_ns);
            let failed_ns = faults[at].begin_ns;
            let is_recent = |it: &Fault<'_>| {
                it.begin_ns < failed_ns && it.end_ns[1].saturating_add(period_ns) > failed_ns
            };
            let periods = 1 + u64::from(faults.iter().any(is_recent));
            if waited_ns >= periods * period_ns && anomaly.is_none() {
                let seconds = waited_ns / SECOND_NS;
                let title =
                    format!("node {observer} still listed {node} {seconds} s after it had failed");
                anomaly = Some(anomaly_for_op(&UNDETECTED_FAILURE, title, op));
            }
        }
        // The initial joins get one period, too.
        if expected.is_settled
            && begin >= period_ns
            && anomaly.is_none()
            && let Some(node) = expected.healthy.difference(&view).next()
        {
            let seconds = period_ns / SECOND_NS;
            let title = format!(
                "node {observer} did not list {node}, which had been healthy for {seconds} s"
            );
            anomaly = Some(anomaly_for_op(&FALSE_DEATH, title, op));
        }
    }
    Outcome::from_anomaly(anomaly, views).with_metric("detection-ms", detection_ns / 1_000_000)
}

fn anomaly_for_op(class: &'static Class, title: String, op: &Operation<'_>) -> Anomaly {
    Anomaly::new(class, title, vec![OpRef::from_operation(op)])
}

/// Returns the nodes from which the majority receives nothing while the fault lasts.
fn failed_nodes<'h>(nodes: &SortedSet<&'h str>, fault: &Fault<'h>) -> SortedSet<&'h str> {
    match &fault.effect {
        FaultEffect::Kill(targets) | FaultEffect::Pause(targets) => targets.clone(),
        FaultEffect::Cut(links) => {
            let majority = faults::majority_connected_nodes(nodes, links, nodes.len());
            let minority: SortedSet<_> = nodes.difference(&majority).copied().collect();
            let is_mute = |from: &&str| majority.iter().all(|to| links.contains(&(*from, *to)));
            if minority.iter().all(is_mute) { minority } else { SortedSet::new() }
        }
        FaultEffect::Asynchrony => SortedSet::new(),
    }
}

fn expected_view<'f, 'h: 'f>(
    nodes: &SortedSet<&'h str>,
    effects: impl Iterator<Item = &'f FaultEffect<'h>>,
) -> ExpectedView<'h> {
    let (mut running, mut cut, mut has_pause) = (nodes.clone(), SortedSet::new(), false);
    for effect in effects {
        match effect {
            FaultEffect::Kill(targets) => running.retain(|node| !targets.contains(node)),
            FaultEffect::Pause(targets) => {
                running.retain(|node| !targets.contains(node));
                has_pause = true;
            }
            FaultEffect::Cut(links) => cut.extend(links),
            FaultEffect::Asynchrony => running.clear(),
        }
    }
    let mut healthy = faults::majority_connected_nodes(&running, &cut, nodes.len());
    if 2 * healthy.len() <= nodes.len() {
        healthy.clear();
    }
    ExpectedView { is_settled: !has_pause && healthy == running, healthy }
}
