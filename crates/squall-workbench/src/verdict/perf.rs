//! Latency and throughput of successful client operations.
//!
//! Requests in the final phase are excluded, because they are sent after the load has stopped.

use squall_history::{History, Kind, Operation, Value};
use squall_world::Plan;

use crate::verdict::results::ratio;

/// The reported quantiles, as pairs of key and percentage.
const QUANTILES: [(&str, usize); 4] = [("0.5", 50), ("0.95", 95), ("0.99", 99), ("1", 100)];

/// Returns `:ok-rate` in successes per second and, if any operation succeeded, `:latencies` and
/// `:read-latencies` as maps from quantile to milliseconds.
pub(crate) fn compute_stats(plan: &Plan, history: &History) -> Value {
    let operations = history.operations();
    let under_load = operations.list.iter().filter(|it| !it.invocation.is_final);
    let requests: Vec<_> = under_load.filter(|it| it.invocation.process.is_client()).collect();
    let took = requests.iter().filter_map(|operation| {
        let end = operation.completion.filter(|event| event.kind == Kind::Ok)?;
        Some((end.time.saturating_sub(operation.invocation.time), operation.f() == "read"))
    });
    let mut took: Vec<(u64, bool)> = took.collect();
    took.sort_unstable();
    let rate = ratio(took.len() as u64 * 1_000_000, measured_period_us(plan, &requests));
    let all = quantiles(&took).map(|it| ("latencies", it));
    took.retain(|(_, is_read)| *is_read);
    let reads = quantiles(&took).map(|it| ("read-latencies", it));
    Value::record(all.into_iter().chain(reads).chain([("ok-rate", rate)]))
}

/// Returns the length of the main phase, or the time from the first request to the last success if
/// that is longer. An overloaded node is still serving its backlog when the phase ends.
fn measured_period_us(plan: &Plan, requests: &[&Operation<'_>]) -> u64 {
    let first_ns = requests.iter().map(|it| it.invocation.time).min().unwrap_or(0);
    let successes = requests.iter().filter(|it| it.outcome() == Kind::Ok);
    let last_ns = successes.map(|it| it.last_event().time).max().unwrap_or(0);
    plan.phases.main_ms.saturating_mul(1_000).max(last_ns.saturating_sub(first_ns) / 1_000)
}

fn quantiles(sorted: &[(u64, bool)]) -> Option<Value> {
    let last = sorted.len().checked_sub(1)?;
    let quantile = |(name, percent): (&str, usize)| {
        let (ns, _) = sorted[last.min(sorted.len() * percent / 100)];
        (Value::number(name).unwrap_or_default(), ratio(ns, 1_000_000))
    };
    Some(Value::map(QUANTILES.map(quantile)))
}
