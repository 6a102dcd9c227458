//! `operations`: the requests that a cluster file defines. It tests only real servers, whose own
//! check and assertions decide the verdict.

mod check;
mod client;

use squall_workload::Descriptor;
use squall_workload::operations::{OPERATIONS, OperationSpec};
use squall_world::Plan;

/// The workload's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor::new(&client::WORKLOAD, &[]);

fn specs(plan: &Plan) -> Vec<OperationSpec> {
    let knob = plan.knobs.get(OPERATIONS).cloned();
    knob.and_then(|knob| serde_json::from_value(knob).ok()).unwrap_or_default()
}
