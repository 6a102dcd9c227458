//! `kill-between-writes`: kills a simulated server at one of its file operations.

use std::rc::Rc;
use std::time::Duration;

use serde_json::Value;
use squall_machines::{CrashPoint, FileOperation};
use squall_node::Random;

use super::Nemesis;

/// The values of an event's `operation`.
const OPERATIONS: [(&str, FileOperation); 5] = [
    ("any", FileOperation::Any),
    ("write", FileOperation::Write),
    ("sync", FileOperation::Sync),
    ("rename", FileOperation::Rename),
    ("name", FileOperation::Name),
];
/// The part of the fault's length for which the kill waits, in percent.
const WAIT_PERCENT: u64 = 90;
/// An event without `after` waits for up to this many operations of any kind, or for one rename.
const OPERATIONS_MAX: u64 = 6;

impl Nemesis {
    /// Starts the kill if the latest fault asks for one. Returns whether it does.
    pub(super) fn kill_at_crash_point(&mut self, node: usize, loses_power: bool) -> bool {
        let event = self.latest_fault.as_ref().filter(|it| it.fault().needs_file_hooks());
        // A server that has crashed by itself is not running any more.
        let event = event.filter(|_| self.connector.restarts.incarnation(node).is_some());
        let Some((event, simulation)) = event.zip(self.connector.machines.simulation().cloned())
        else {
            return false;
        };
        let name = event.parameters.get("operation").and_then(Value::as_str);
        let kind = OPERATIONS.iter().find(|it| Some(it.0) == name).unwrap_or(&OPERATIONS[0]).1;
        let most = if kind == FileOperation::Rename { 1 } else { OPERATIONS_MAX };
        let drawn = 1 + Random::new(self.damage_seed(event.id, node)).below(most);
        let count = event.parameters.get("after").and_then(Value::as_u64);
        let point = match event.parameters.get("point").and_then(Value::as_str) {
            Some(name) => CrashPoint::Named(count.unwrap_or(1), name.to_owned()),
            None if event.parameters.contains_key("sent") => CrashPoint::AfterSending,
            None => CrashPoint::After(count.unwrap_or(drawn), kind),
        };
        let verb = if loses_power { "lost power" } else { "killed" };
        let (id, limit) = (event.id, Duration::from_micros(event.for_us / 100 * WAIT_PERCENT));
        let (logs, effects) = (Rc::clone(&self.logs), self.effects.clone());
        self.connector.restarts.set_incarnation(node, None);
        self.connector.queues.push(node, async move {
            // The node also crashes if the operation does not come in time.
            let (operation, has_effect) =
                simulation.crash_with_effect(node, point, limit, loses_power).await;
            effects.record(id, has_effect);
            let text = operation.map_or(verb.to_owned(), |it| format!("{verb} after {it}"));
            logs.append_marker(node, &text);
            logs.add_line_to_trace(node, &format!("[squall] {text}"));
        });
        true
    }
}
