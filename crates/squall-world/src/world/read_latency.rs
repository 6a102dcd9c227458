//! Disk read latency. A step that reads from disk lasts until its reads complete. Meanwhile the
//! node is busy, and its inputs queue up in its inbox in order of arrival.

use squall_node::{ActorId, Effect, Lineage, Position, draw_key, random_word, scale};

use super::{Event, World};
use crate::queue::Slot;
use crate::trigger::TriggerEvent;

const DOMAIN_READ: u64 = 0x7265_6164_0000_0001;

impl World {
    /// Charges a step for its disk reads. Its writes, findings and notes take effect now; its
    /// messages and its sync are deferred until the reads complete.
    #[cold]
    pub(super) fn apply_read_latency(&mut self, id: ActorId, cause: u64) {
        let reads = std::mem::take(&mut self.out.effects.reads);
        let [min, max] = self.plan.disk.read_us.map(|us| us.saturating_mul(1_000));
        if max == 0 {
            return;
        }
        let key = draw_key(self.plan.seed, DOMAIN_READ, self.out.lineage.0, 0);
        let latency = |nth: u32| min + scale(random_word(key, u64::from(nth), 0), max - min + 1);
        let slow = self.extra_disk_latency(id, self.out.lineage);
        let charge = (0..reads.calls).fold(slow, |sum, nth| sum.saturating_add(latency(nth)));
        let free = self.now.saturating_add(charge);
        self.hash.update(charge);
        self.trace_disk_event(id, cause, "read", |line| {
            line.bytes = Some(reads.bytes);
            line.due = Some(free);
        });
        let mut effects = Vec::new();
        for mut effect in std::mem::take(&mut self.out.effects.list) {
            match effect {
                Effect::Send(_) | Effect::Sync { .. } | Effect::Halt { .. } => effects.push(effect),
                _ => self.execute_effect(id, &mut effect, cause),
            }
        }
        let actor = &mut self.actors[id.index()];
        (actor.is_reading, actor.is_busy) = (true, true);
        let incarnation = actor.incarnation;
        self.queue.push(free, Event::ReadsCompleted { actor: id, incarnation, effects, cause });
    }

    /// Executes the deferred effects of a step whose reads have completed.
    #[cold]
    pub(super) fn complete_reads(&mut self, id: ActorId, slot: &Slot, cause: u64) {
        let Event::ReadsCompleted { effects, .. } = self.queue.event_mut(slot) else { return };
        let effects = std::mem::take(effects);
        self.out.clear();
        (self.out.from, self.out.effects.list) = (id, effects);
        self.actors[id.index()].is_busy = false;
        self.hash_event(7, id, 0);
        self.execute_outputs(cause);
    }

    /// Handles the inputs that queued up while a node was busy, until it becomes busy again.
    #[cold]
    pub(super) fn process_inbox(&mut self, id: ActorId) {
        while self.end.is_none() && !self.actors[id.index()].is_busy {
            let Some(slot) = self.actors[id.index()].inbox.pop_front() else { return };
            // No other inbox needs draining: the only queued event that clears `is_busy` is a read
            // that completed during a pause, and it belongs to this node.
            self.handle_event(slot, self.now);
        }
    }

    /// Discards a node's inbox and records its messages as lost.
    pub(super) fn discard_inbox(&mut self, id: ActorId, why: &'static str) {
        for slot in std::mem::take(&mut self.actors[id.index()].inbox) {
            if let Event::Deliver { envelope, sent, .. } = self.queue.event(&slot) {
                let (message, sent) = (envelope.id, *sent);
                self.network.body_bytes -= envelope.body.len();
                self.record_lost_message((id, message), sent, why);
            }
            self.queue.release(slot);
        }
    }

    /// Handles a sync that completes while its node is busy. The writes become durable now, and the
    /// node is notified later.
    #[cold]
    pub(super) fn complete_sync_while_busy(&mut self, id: ActorId, upto: Position, slot: &Slot) {
        let Some(host) = self.host_index(id) else { return };
        if matches!(self.queue.event(slot), Event::Synced { told: Some(_), .. }) {
            return;
        }
        self.hosts[host].end_sync();
        let e = self.journal.next_line_number();
        if let Event::Synced { cause, told, .. } = self.queue.event_mut(slot) {
            *told = Some(e);
            let cause = *cause;
            self.trace_sync_completion(id, upto, (e, cause));
        }
    }

    pub(super) fn trace_sync_completion(
        &mut self,
        id: ActorId,
        upto: Position,
        (e, cause): (u64, u64),
    ) {
        self.trace_disk_event(id, cause, "synced", |line| line.position = Some(upto.0));
        if self.triggers.is_armed() {
            let node = &self.actors[id.index()].name;
            self.triggers.match_event(TriggerEvent::SyncEnd { node }, e);
        }
    }

    pub(super) fn handle_sync_completion(
        &mut self,
        (id, upto): (ActorId, Position),
        (cause, lineage): (u64, Lineage),
        trace_line: Option<u64>,
    ) {
        let Some(host) = self.host_index(id) else { return };
        let e = trace_line.unwrap_or_else(|| self.journal.next_line_number());
        let input = crate::host::HostInput::Synced { actor: id, upto };
        if self.call_host(host, input, e, lineage) {
            return;
        }
        if trace_line.is_none() {
            self.trace_sync_completion(id, upto, (e, cause));
        }
        self.hash_event(2, id, upto.0);
        self.execute_outputs(e);
    }
}
