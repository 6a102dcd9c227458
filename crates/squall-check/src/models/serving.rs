//! Checks that a cluster serves its clients. A cluster that rejects every difficult request passes
//! any safety check, so these two checks require a minimum of liveness.
//!
//! | check | class | rule |
//! |---|---|---|
//! | [`check_without_faults`] | `mostly-refused` | every node rejects most requests while no fault is active |
//! | [`check_during_outages`] | `unavailable` | no remaining node serves its clients while one is down |
//!
//! One serving node at a time is enough for both checks, because followers may reject requests
//! instead of forwarding them.

use squall_collections::{SortedMap, SortedSet, sort};
use squall_history::{History, Kind, Operation, Value};

use crate::base::anomaly::{Anomalies, Anomaly, MOSTLY_REFUSED, OpRef, UNAVAILABLE};
use crate::base::faults::FaultSpan;
use crate::base::verdict::{Outcome, Reason, ReasonCode, Verdict};
use crate::models::answers::has_response;
use crate::models::statistics::EXEMPT_FUNCTIONS;

/// With fewer requests than this, a low success rate may be due to chance.
const SAMPLES_MIN: usize = 10;
/// Failures within a shorter period than this may be due to a single election.
const PERIOD_NS_MIN: u64 = 500_000_000;
/// The minimum period in a run with faults, where a short period is not representative of the whole
/// run.
const PERIOD_BETWEEN_FAULTS_NS_MIN: u64 = 3_000_000_000;
/// Maximum number of operations shown with an anomaly.
const SHOWN_MAX: usize = 4;

/// The workload's interpretation of its operations.
pub trait Service {
    /// Returns whether this error is a regular result of the function, such as a failed
    /// compare-and-set.
    fn is_result(&self, f: &str, error: &str) -> bool;

    /// Returns whether the function changes the state.
    fn is_write(&self, f: &str) -> bool;

    /// Returns whether a successful operation shows that the cluster still depends on the `absent`
    /// node.
    fn depends_on(&self, operation: &Operation<'_>, absent: &str) -> bool;
}

/// A period in which one node is killed or isolated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outage {
    /// The killed or isolated node.
    pub node: String,
    /// The period of the outage.
    pub span: FaultSpan,
}

/// Requests, and whether each was served.
type RequestSamples<'h> = Vec<(&'h Operation<'h>, bool)>;

/// Checks the requests made at least `recovery_ns` after the end of any fault. Failures before a
/// function's first success are ignored, since a cluster may need time to start. Returns `None` if
/// the cluster serves its clients, or if the run was cut off.
#[must_use]
pub fn check_without_faults(
    history: &History,
    service: &dyn Service,
    (faults, recovery_ns): (&[FaultSpan], u64),
) -> Option<Outcome> {
    if !history.is_complete() || history.events.iter().all(|event| event.error.is_none()) {
        return None;
    }
    let operations = history.operations();
    let recovering =
        |span: &FaultSpan| FaultSpan { end_ns: span.end_ns.saturating_add(recovery_ns), ..*span };
    let mut faults: Vec<_> = faults.iter().map(recovering).collect();
    sort::ascending(&mut faults);
    // Keyed by the number of earlier faults, and by function; `None` stands for all functions.
    let mut groups: SortedMap<(usize, Option<&str>), RequestSamples<'_>> = SortedMap::new();
    let (mut begun, mut calm_ns) = (0, 0);
    for op in operations.list.iter().filter(|op| is_request(op)) {
        while let Some(span) = faults.get(begun).filter(|it| it.begin_ns <= op.invocation.time) {
            (begun, calm_ns) = (begun + 1, calm_ns.max(span.end_ns));
        }
        let is_overtaken = faults.get(begun).is_some_and(|it| it.begin_ns <= op.last_event().time);
        if op.invocation.time < calm_ns || is_overtaken {
            continue;
        }
        let is_served = is_served(op, service);
        if is_served || groups.contains_key(&(begun, Some(op.f()))) {
            for f in [None, Some(op.f())] {
                groups.entry((begun, f)).or_default().push((op, is_served));
            }
        }
    }
    let period_ns = if faults.is_empty() { PERIOD_NS_MIN } else { PERIOD_BETWEEN_FAULTS_NS_MIN };
    let ((_, f), samples) = groups.iter().find(|(_, it)| is_mostly_unserved(it, period_ns))?;
    Some(mostly_unserved_outcome(f.unwrap_or("client"), samples))
}

fn is_mostly_unserved(samples: &RequestSamples<'_>, period_ns: u64) -> bool {
    let serves = |of_node: &RequestSamples<'_>| {
        let served = count_served(of_node);
        2 * served >= of_node.len() && served >= 3
    };
    let nodes = group_by_node(samples.iter().copied());
    // If many followers reject requests, the leader may have received only one or two.
    let may_lead = samples.len() < 3 * nodes.len()
        && nodes.values().any(|of_node| count_served(of_node) == of_node.len());
    let time = |sample: &(&Operation<'_>, bool)| sample.0.invocation.time;
    samples.len() >= SAMPLES_MIN
        && time(&samples[samples.len() - 1]).saturating_sub(time(&samples[0])) >= period_ns
        && 2 * count_served(samples) < samples.len()
        && !may_lead
        && !nodes.values().any(serves)
        && !has_changing_leader(samples, nodes.len())
}

/// Returns whether the nodes took turns: one at a time served at least half of its requests.
fn has_changing_leader(samples: &RequestSamples<'_>, node_count: usize) -> bool {
    let served = samples.iter().filter(|(_, is_served)| *is_served);
    let servers: Vec<_> = served.map(|(op, _)| op.invocation.node.as_deref()).collect();
    let changes = servers.windows(2).filter(|pair| pair[0] != pair[1]).count();
    changes > 0 && 3 * changes <= servers.len() && 2 * node_count * servers.len() >= samples.len()
}

fn mostly_unserved_outcome(f: &str, samples: &RequestSamples<'_>) -> Outcome {
    let failed = samples.iter().filter(|(_, is_served)| !is_served).map(|(op, _)| *op);
    let (refused, unanswered): (Vec<_>, Vec<_>) = failed.partition(|op| has_response(op));
    let text = |count: usize, how: &str| {
        format!("{count} of {} {f} requests {how} although no fault was active", samples.len())
    };
    let counts = [("refused-count", refused.len()), ("unanswered-count", unanswered.len())];
    let counts = counts.map(|(name, count)| (name, Value::uint(count as u64)));
    if unanswered.len() > refused.len() {
        // The nodes may be correct but too slow for this load.
        let how = "respond to every request, lower --rate, or raise --rpc-timeout";
        let mut outcome = Outcome::new(Verdict::NotExercised, counts);
        outcome.reason =
            Some(Reason::new(ReasonCode::Empty, text(unanswered.len(), "timed out"), how));
        return outcome;
    }
    let examples = refused.iter().take(SHOWN_MAX).map(|op| OpRef::from_operation(op)).collect();
    let mut outcome = Outcome::new(Verdict::Broken, counts);
    outcome.anomalies =
        vec![Anomaly::new(&MOSTLY_REFUSED, text(refused.len(), "failed"), examples)];
    outcome
}

/// Checks the requests made at least `failover_ns` after an outage began. Some remaining node must
/// serve 90% of its requests, including a write if the workload has writes.
#[must_use]
pub fn check_during_outages(
    history: &History,
    service: &dyn Service,
    (outages, failover_ns): (&[Outage], u64),
) -> Outcome {
    let operations = history.operations();
    let requests: Vec<_> = operations.list.iter().filter(|op| is_request(op)).collect();
    let (mut found, mut untested) = (Anomalies::default(), SortedSet::new());
    for Outage { node, span } in outages {
        let from_ns = span.begin_ns.saturating_add(failover_ns);
        let sample = |op: &&Operation<'_>| {
            let (begin_ns, end_ns) = (op.invocation.time, op.last_event().time);
            let is_elsewhere = op.invocation.node.as_deref() != Some(node);
            if !is_elsewhere || end_ns < from_ns || begin_ns >= span.end_ns {
                None
            } else if begin_ns >= from_ns && end_ns < span.end_ns {
                Some(is_served(op, service) && !service.depends_on(op, node))
            } else {
                // A request that crosses either boundary counts only if it waited for more than
                // half of `failover_ns`.
                let waited_ns = end_ns.min(span.end_ns) - begin_ns.max(from_ns);
                (waited_ns > failover_ns / 2).then_some(false)
            }
        };
        let samples: RequestSamples<'_> =
            requests.iter().filter_map(|op| Some((*op, sample(op)?))).collect();
        let nodes = group_by_node(samples.iter().copied());
        let serving: Vec<_> =
            nodes.values().filter(|it| 10 * count_served(it) >= 9 * it.len()).collect();
        let is_write = |(op, _): &(&Operation<'_>, bool)| service.is_write(op.f());
        let has_written = |it: &&RequestSamples<'_>| it.iter().any(|it| it.1 && is_write(it));
        if serving.is_empty() && !samples.is_empty() {
            found.add(&UNAVAILABLE, || unavailable_anomaly(node, &samples));
        } else if samples.is_empty()
            || samples.iter().any(is_write) && !serving.iter().any(has_written)
        {
            untested.insert(node.as_str());
        }
    }
    let count = [("outage-count", Value::uint(outages.len() as u64))];
    if found.is_empty() && !untested.is_empty() {
        let nodes = untested.into_iter().collect::<Vec<_>>().join(", ");
        let text = format!("too few requests succeeded during the outage of {nodes}");
        let mut outcome = Outcome::new(Verdict::NotExercised, count);
        outcome.reason = Some(Reason::new(ReasonCode::Empty, text, "raise --rate or --time-limit"));
        return outcome;
    }
    Outcome::new(Verdict::Held, count).with_anomalies(found)
}

fn unavailable_anomaly(node: &str, samples: &RequestSamples<'_>) -> Anomaly {
    let failed: Vec<_> = samples.iter().filter(|(_, is_served)| !is_served).collect();
    let title = format!(
        "the other nodes did not take over while {node} was unavailable: {} of {} requests failed \
         or still depended on it",
        failed.len(),
        samples.len()
    );
    let examples = failed.iter().take(SHOWN_MAX).map(|(op, _)| OpRef::from_operation(op));
    Anomaly::new(&UNAVAILABLE, title, examples.collect())
}

fn is_request(op: &Operation<'_>) -> bool {
    op.completion.is_some() && !op.is_final() && !EXEMPT_FUNCTIONS.contains(&op.f())
}

fn is_served(op: &Operation<'_>, service: &dyn Service) -> bool {
    let error = op.error().and_then(Value::as_list).and_then(|error| error.first()?.as_text());
    op.outcome() == Kind::Ok || error.is_some_and(|error| service.is_result(op.f(), error))
}

fn count_served(samples: &RequestSamples<'_>) -> usize {
    samples.iter().filter(|(_, is_served)| *is_served).count()
}

fn group_by_node<'h>(
    samples: impl Iterator<Item = (&'h Operation<'h>, bool)>,
) -> SortedMap<Option<&'h str>, RequestSamples<'h>> {
    let mut nodes: SortedMap<_, RequestSamples<'h>> = SortedMap::new();
    for sample in samples {
        nodes.entry(sample.0.invocation.node.as_deref()).or_default().push(sample);
    }
    nodes
}
