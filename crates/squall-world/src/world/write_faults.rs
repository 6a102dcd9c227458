//! Interrupts the step in which a program writes, for the faults that wait for that.
//!
//! A restarted program runs concurrently with the World until it has handled `init`. For a kill
//! with `on_restart`, all of that time is one step, whose checkpoints begin before the process.

use serde_json::Value;
use squall_node::ActorId;

use super::World;
use super::triggers::Triggers;
use crate::host::Host;
use crate::host::interruption::{CrashPoint, InterruptionCause, Sent, WriteFaults};
use crate::plan::{EventPlan, Plan};

/// The faults that wait for one node's next write, by their indexes in the plan.
#[derive(Debug, Default)]
pub(super) struct WriteWatch {
    /// The node whose restart ends with this step.
    restarted: Option<ActorId>,
    torn_write: Option<usize>,
    /// The kills between writes, starting with the latest.
    kills: Vec<usize>,
}

impl WriteWatch {
    /// Prepares a host for the step in which a node receives `message`. Returns `None` if no fault
    /// waits for it.
    #[cold]
    pub(super) fn start(
        triggers: &Triggers,
        plan: &Plan,
        (actor, node): (ActorId, &str),
        message: &str,
        host: &mut dyn Host,
    ) -> Option<Self> {
        let mut watch = Self::default();
        if triggers.watched_restarts.contains(&actor) {
            // The host holds back all earlier messages. The watch must end even if no kill is left.
            watch.kills.extend(restart_kills(triggers, plan, node));
            watch.kills.reverse();
            watch.restarted = Some(actor);
            return (message == "init").then_some(watch);
        }

        let armed = triggers.armed_for_write(node);
        for fault in armed.filter(|fault| !waits_for_restart(&plan.events[*fault])) {
            if plan.events[fault].fault().needs_file_hooks() {
                watch.kills.insert(0, fault);
            } else {
                watch.torn_write.get_or_insert(fault);
            }
        }

        let has_torn_write = watch.torn_write.is_some();
        if has_torn_write {
            host.watch_files();
        }
        // A torn write needs the checkpoints only for their marks.
        if !watch.kills.is_empty() || has_torn_write && plan.marks_checkpoints() {
            host.start_checkpoints();
        }
        (has_torn_write || !watch.kills.is_empty()).then_some(watch)
    }
}

impl World {
    /// Requests checkpoints from a node that is about to start, if a kill waits for that.
    pub(super) fn watch_restart(&mut self, node: ActorId) {
        let name = &self.actors[node.index()].name;
        let is_awaited = restart_kills(&self.triggers, &self.plan, name).next().is_some();
        if is_awaited && let Some(host) = self.host_index(node) {
            self.hosts[host].start_checkpoints();
            self.triggers.watched_restarts.push(node);
        }
    }

    /// Discards the checkpoints and the marks of a node that was killed before `init`.
    pub(super) fn cancel_restart_watch(&mut self, node: ActorId, host: usize) {
        if self.triggers.watched_restarts.contains(&node) {
            self.triggers.watched_restarts.retain(|watched| *watched != node);
            self.hosts[host].interrupt_step(&WriteFaults::default(), &mut self.out.list);
        }
    }

    /// Starts one of the faults if the step on trace line `e` suits it. Only the messages that the
    /// node wrote before the crash are then sent.
    #[cold]
    pub(super) fn interrupt_write(&mut self, watch: &WriteWatch, host: usize, key: u64, e: u64) {
        self.triggers.watched_restarts.retain(|node| Some(*node) != watch.restarted);

        let host = &mut self.hosts[host];
        let events = watch.kills.iter().map(|fault| &self.plan.events[*fault]);
        let faults = WriteFaults {
            kills: events.map(|event| crash_point(event, host.has_disk())).collect(),
            tear: watch.torn_write.map(|_| key),
        };
        let Some(interruption) = host.interrupt_step(&faults, &mut self.out.list) else { return };

        let (fault, unused_word) = match interruption.cause {
            InterruptionCause::KillAfterOperations(index) => (watch.kills[index], "sent"),
            InterruptionCause::KillAfterMessage(index) => (watch.kills[index], "after"),
            InterruptionCause::TornWrite => {
                (watch.torn_write.expect("a write is torn only on request"), "sent")
            }
        };

        // The trace shows which of the event's two crash points was reached.
        let mut parameters = self.plan.events[fault].parameters.clone();
        parameters.remove(unused_word);
        self.faults[fault].description =
            serde_json::to_string(&parameters).unwrap_or_default().into();
        self.triggers.fire(fault, e);
    }
}

/// Returns the armed kills that wait for a node's restart, in the order of their arming.
fn restart_kills(triggers: &Triggers, plan: &Plan, node: &str) -> impl Iterator<Item = usize> {
    triggers.armed_for_write(node).filter(move |fault| waits_for_restart(&plan.events[*fault]))
}

fn waits_for_restart(event: &EventPlan) -> bool {
    event.parameters.get("on_restart") == Some(&Value::Bool(true))
}

fn crash_point(event: &EventPlan, has_disk: bool) -> CrashPoint {
    let after = event.parameters.get("after").and_then(Value::as_u64);
    CrashPoint {
        after: after.and_then(|count| count.try_into().ok()).unwrap_or(1),
        sent: event.parameters.get("sent").and_then(Value::as_str).and_then(Sent::from_name),
        loses_power: has_disk && event.parameters.get("power") == Some(&Value::Bool(true)),
    }
}
