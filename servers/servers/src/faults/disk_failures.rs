//! `disk-error` and `disk-full`: calls on a simulated server's files fail.
//!
//! A server may exit, fail an `assert` or become read-only in response, so it counts as down
//! meanwhile, and is then restarted. It must not acknowledge a write that it has failed to store.

use std::rc::Rc;
use std::time::Duration;

use squall_machines::DiskFailure;
use squall_world::faults::FaultKind;

use super::Nemesis;

impl Nemesis {
    /// Starts the failure if the latest fault is one. Returns whether it is.
    pub(super) fn fail_disk(&mut self, node: usize) -> bool {
        let event = self
            .latest_fault
            .as_ref()
            .filter(|_| self.connector.restarts.incarnation(node).is_some());
        let Some((event, simulation)) = event.zip(self.connector.machines.simulation().cloned())
        else {
            return false;
        };
        // Only a reboot reveals the pages that a failed sync has dropped.
        let (failure, reboots) = match event.kind {
            FaultKind::DiskError => (DiskFailure::Errors, true),
            FaultKind::DiskFull => (DiskFailure::Full, false),
            _ => return false,
        };
        let id = event.id;
        let length = Duration::from_micros(event.for_us);
        let logs = Rc::clone(&self.logs);
        let effects = self.effects.clone();
        self.connector.restarts.set_incarnation(node, None);
        self.connector.queues.push(node, async move {
            let was_intact = logs.damaged.borrow_mut().insert(node);
            let first = simulation.fail_disk(node, failure, length, reboots).await;
            effects.record(id, first.is_some());
            let ending =
                if reboots { "the node now loses power" } else { "the node is now stopped" };
            let text = format!("{}; {ending}", first.as_deref().unwrap_or("no call failed"));
            logs.append_marker(node, &text);
            logs.add_line_to_trace(node, &format!("[squall] {text}"));
            if was_intact {
                logs.damaged.borrow_mut().remove(&node);
            }
        });
        true
    }
}
