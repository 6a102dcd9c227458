//! The fault schedule for `--outage`.

use serde_json::{Map, json};
use squall_world::faults::FaultKind;
use squall_world::{EventPlan, Plan, faults};

/// The kinds of fault that `--outage` can use to take a node down.
pub const OUTAGE_KINDS: &[&str] = &["partition", "kill"];

/// If the plan requests outages, gives each node an equal share of the main phase and takes it down
/// for the last three quarters of that share. The second half of each outage is checked.
pub(super) fn schedule_outages(plan: &mut Plan) {
    let kind = match plan.knobs.checks.outage.as_deref().and_then(faults::find) {
        Some(fault) => fault.kind,
        None => return,
    };
    let share_us = plan.phases.main_ms.saturating_mul(1_000) / plan.nodes.len().max(1) as u64;
    let for_us = share_us / 4 * 3;
    let event = |(turn, node): (u64, &String)| {
        let others: Vec<_> = plan.nodes.iter().filter(|other| *other != node).collect();
        let parameters = if kind == FaultKind::Kill {
            json!({ "kind": "one", "nodes": [node], "power": false })
        } else {
            json!({ "kind": "one", "groups": [[node], others] })
        };
        let parameters = parameters.as_object().cloned().unwrap_or_else(Map::new);
        let at_us = turn * share_us + (share_us - for_us);
        EventPlan { id: turn + 1, parameters, ..EventPlan::at(kind, at_us, for_us) }
    };
    plan.events = (0..).zip(&plan.nodes).map(event).collect();
    plan.knobs.checks.failover_ms = Some(for_us / 2_000);
}
