//! The optional check that a cluster makes progress after its faults have ended.

use squall_check::{Outcome, Verdict, progress};
use squall_history::History;
use squall_world::Plan;

/// The length and the request rate of a hunt's baseline runs.
pub(crate) const BASELINE_MS: u64 = 10_000;
pub(crate) const BASELINE_RATE: u64 = 5;

/// Returns whether every request of a hunt's plan must be answered. A fault, contention or the
/// first election may excuse a failed request, so that takes a long, calm run with a light load.
pub(crate) fn is_baseline(plan: &Plan) -> bool {
    plan.events.is_empty()
        && plan.phases.main_ms >= BASELINE_MS
        && plan.ops.gap_max_ns >= 2_000_000_000 / BASELINE_RATE
        && plan.knobs.clients.asks.is_none()
}

/// Checks the final requests. A hunt knows nothing about a user's design, in which only a leader
/// may serve clients, so one responsive node is enough.
pub(crate) fn check_progress(plan: &Plan, history: &History) -> Outcome {
    let mut outcome = progress::check(history);
    let nodes = outcome.result.get("by-node");
    let has_served = |name: &String| {
        let count = nodes.and_then(|nodes| nodes.get(name)?.get("answered-count"));
        count.is_some_and(|count| *count != squall_history::Value::uint(0))
    };
    let knobs = &plan.knobs;
    if knobs.hunt
        && (knobs.nodes.own_node || plan.has_program())
        && plan.nodes.iter().any(has_served)
    {
        outcome.verdict = Verdict::Held;
        outcome.anomalies.clear();
    }
    outcome
}
