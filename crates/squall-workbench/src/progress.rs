//! The optional check that a cluster makes progress after its faults have ended.

use squall_world::Plan;

/// Returns whether workers send a final request after recovery, which every node must answer.
pub(crate) fn shows_progress(plan: &Plan) -> bool {
    plan.knobs.get("progress").and_then(serde_json::Value::as_bool) == Some(true)
}
