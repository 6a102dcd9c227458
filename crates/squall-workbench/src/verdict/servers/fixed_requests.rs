//! Runs whose load is a fixed list of requests, such as shrunk ones. They omit operations on
//! purpose, which must not keep a replay from confirming a fix.

use squall_history::{Event, History, Kind};
use squall_world::Plan;
use squall_world::operations::OperationSpec;

/// Replaces the workload's guarantee in a run that omits an operation.
pub(crate) const LISTED_OPERATIONS_SUCCEED: &str =
    "every operation in this run succeeds at least once";

/// Returns the plan without the operations that its list of requests omits, if there are any.
pub(crate) fn without_omitted_operations(plan: &Plan, history: &History) -> Option<Plan> {
    let listed = plan.knobs.clients.asks.as_ref().filter(|_| plan.ops.from == plan.ops.to)?;
    let is_request = |event: &&Event| event.kind == Kind::Invoke && event.process.is_client();
    let sent = Vec::from_iter(history.events.iter().filter(is_request));

    // A listed request is not sent if it lacks an earlier result. That is not on purpose.
    if sent.iter().filter(|event| !event.is_final).count() < listed.len().max(1) {
        return None;
    }

    let all = &plan.knobs.workload.operations;
    let is_sent = |spec: &&OperationSpec| sent.iter().any(|event| spec.name == *event.f);
    let kept = Vec::from_iter(all.iter().filter(is_sent).cloned());
    (kept.len() < all.len()).then(|| {
        let mut narrowed = plan.clone();
        narrowed.knobs.workload.operations = kept;
        narrowed
    })
}
