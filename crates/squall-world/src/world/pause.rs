//! Pauses: a node is suspended, and its inputs queue up in its inbox.

use squall_history::trace::{Kind, Line};
use squall_node::{ActorId, Lineage};

use super::{Event, State, World};
use crate::host::{LifecycleChange, Notice};

impl World {
    /// Pauses a node immediately. A sync in progress still completes, because the disk keeps
    /// running.
    pub(super) fn pause(&mut self, id: ActorId, fault: usize, cause: u64) {
        let actor = &mut self.actors[id.index()];
        if actor.state != State::Up {
            return;
        }
        actor.paused_by.push(fault);
        if actor.paused_by.len() == 1 {
            actor.is_busy = self.real_network.is_none();
            self.trace_lifecycle(id, "pause", cause);
            self.hash_event(8, id, 0);
            self.apply_lifecycle_change(id, LifecycleChange::Pause, cause, Lineage::default());
            self.notify_blocked_status(id, cause);
        }
    }

    /// Lifts one fault's pause of a node. The node resumes if no other fault pauses it. A node that
    /// was killed in the meantime is unaffected, because a restarted node is never paused.
    pub(super) fn end_pause_fault(&mut self, id: ActorId, fault: usize, cause: u64) {
        let actor = &mut self.actors[id.index()];
        let before = actor.paused_by.len();
        actor.paused_by.retain(|by| *by != fault);
        if before > 0 && actor.paused_by.is_empty() {
            // Resume through the queue, because the fault may end during another actor's step.
            let incarnation = actor.incarnation;
            self.queue.push(self.now, Event::Resume { actor: id, incarnation, cause });
        }
    }

    /// Resumes a node, and returns whether it can handle its inbox. It cannot if it has been paused
    /// again or is still reading.
    pub(super) fn try_resume_node(&mut self, id: ActorId, cause: u64) -> bool {
        if !self.actors[id.index()].paused_by.is_empty() {
            return false;
        }
        let actor = &mut self.actors[id.index()];
        actor.is_busy = actor.is_reading;
        self.trace_lifecycle(id, "resume", cause);
        self.hash_event(9, id, 0);
        self.apply_lifecycle_change(id, LifecycleChange::Resume, cause, Lineage::default());
        self.notify_blocked_status(id, cause);
        !self.actors[id.index()].is_busy
    }

    /// Notifies the clients whether a node is blocked by a pause or a stalled disk.
    pub(super) fn notify_blocked_status(&mut self, id: ActorId, cause: u64) {
        let is_held = !self.actors[id.index()].paused_by.is_empty() || self.is_disk_stalled(id);
        let notice = if is_held { Notice::Paused } else { Notice::Resumed };
        self.broadcast_notice(id, notice, cause, Lineage::default());
    }

    fn trace_lifecycle(&mut self, id: ActorId, what: &'static str, cause: u64) {
        let actor = &self.actors[id.index()];
        let mut line =
            Line::new(self.journal.next_line_number(), self.now, Kind::Life, &actor.name);
        line.c = Some(cause);
        line.what_is_done = Some(what.into());
        line.incarnation = Some(u64::from(actor.incarnation));
        self.journal.write_line(&line);
    }
}
