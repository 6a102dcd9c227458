//! `stall` and `stall-sync`: some threads of a simulated server stop, while the others run.

use serde_json::Value;
use squall_machines::StallPoint;
use squall_node::Random;
use squall_world::EventPlan;
use squall_world::faults::FaultKind;
use squall_world::real::STALL_POINTS;

use super::Nemesis;

/// The meanings of [`STALL_POINTS`].
const POINTS: [StallPoint; STALL_POINTS.len()] =
    [StallPoint::Call, StallPoint::Transfer, StallPoint::WallClock, StallPoint::MonotonicClock];
/// An event without `after` lets up to this many points pass.
const SKIPPED_MAX: u64 = 32;

impl Nemesis {
    pub(super) fn begin_stall(&self, node: usize, event: &EventPlan) {
        let Some(simulation) = self.connector.machines.simulation() else { return };
        if event.kind == FaultKind::StallSync {
            return simulation.begin_stall(node, StallPoint::Sync, 0, false);
        } else if event.parameters.contains_key("call") {
            // The interceptor of `holds.rs` already knows it.
            return;
        }
        let name = event.parameters.get("point").and_then(Value::as_str);
        let point = STALL_POINTS.iter().position(|it| Some(*it) == name).unwrap_or(0);
        let site =
            event.parameters.get("site").and_then(|it| u32::from_str_radix(it.as_str()?, 16).ok());
        let point = site.map_or(POINTS[point].clone(), |site| StallPoint::Site { site });
        let drawn = Random::new(self.damage_seed(event.id, node)).below(SKIPPED_MAX);
        let skip = event.parameters.get("after").and_then(Value::as_u64).unwrap_or(drawn);
        let whole_process = event.parameters.get("process") == Some(&true.into());
        simulation.begin_stall(node, point, skip, whole_process);
    }

    pub(super) fn end_stall(&self, node: usize, id: u64) {
        let stalled = self.connector.machines.simulation().and_then(|it| it.end_stall(node));
        self.effects.record(id, stalled.is_some());
        if let Some(text) = stalled.map(|what| format!("{what}, and continues")) {
            self.logs.append_marker(node, &text);
            self.logs.add_line_to_trace(node, &format!("[squall] {text}"));
        }
    }
}
