//! Dispatches an event to the host of its actor.

use squall_history::trace::Role;
use squall_node::{ActorId, EventNo, Instant, Lineage, Moment, Token};

use super::network::Route;
use crate::host::{HostInput, Notice};
use crate::queue::Slot;

use super::outputs::UNSOLICITED;
use super::{Actor, Event, Observation, State, World};

impl World {
    /// Handles an event. If this frees a busy actor, returns that actor so that the caller can
    /// drain its inbox.
    #[inline(always)]
    pub(super) fn handle_event(&mut self, slot: Slot, due: u64) -> Option<ActorId> {
        let before = self.events;
        // The actor that is too busy to handle the event, and the actor that has just become free.
        let (mut busy, mut free) = (None, None);
        match *self.queue.event(&slot) {
            Event::Deliver { .. } => busy = self.deliver(&slot, due),
            Event::Timer { actor, incarnation, token, armed, lineage, .. } => {
                if self.is_incarnation_live(actor, incarnation) {
                    if self.actors[actor.index()].is_busy {
                        busy = Some(actor);
                    } else {
                        self.fire_timer((actor, token), (armed, lineage), &slot);
                    }
                }
            }
            Event::Synced { actor, incarnation, upto, cause, lineage, told } => {
                if self.is_incarnation_live(actor, incarnation) {
                    if self.is_disk_stalled(actor) {
                        self.defer_until_stall_ends(actor, slot);
                        return None;
                    }
                    if self.actors[actor.index()].is_busy {
                        self.complete_sync_while_busy(actor, upto, &slot);
                        busy = Some(actor);
                    } else {
                        self.handle_sync_completion((actor, upto), (cause, lineage), told);
                    }
                }
            }
            Event::ReadsCompleted { actor, incarnation, cause, .. } => {
                if self.is_incarnation_live(actor, incarnation) {
                    if self.is_disk_stalled(actor) {
                        self.defer_until_stall_ends(actor, slot);
                        return None;
                    }
                    let reader = &mut self.actors[actor.index()];
                    reader.is_reading = false;
                    if !reader.paused_by.is_empty() {
                        // The step's deferred effects come before all inputs that have arrived
                        // since.
                        reader.inbox.push_front(slot);
                        return None;
                    }
                    self.complete_reads(actor, &slot, cause);
                    free = Some(actor);
                }
            }
            Event::Resume { actor, incarnation, cause } => {
                if self.is_incarnation_live(actor, incarnation)
                    && self.try_resume_node(actor, cause)
                {
                    free = Some(actor);
                }
            }
            Event::RestartHalted { actor, cause } => self.restart_halted_node(actor, cause),
            Event::FaultBegin { fault, cause } => self.begin_fault(fault, cause),
            Event::ApplyEdit(_) => self.apply_timed_edit(&slot),
            Event::LateDelivery(index) => self.deliver_late(index),
            Event::ArmTrigger(fault) => self.arm_fault_trigger(fault),
            Event::FaultEnd(fault) => self.end_active_fault(fault),
        }
        match busy {
            Some(actor) => self.add_to_inbox(actor, slot),
            None => self.queue.release(slot),
        }
        self.check_invariants();
        self.begin_triggered_faults();
        if self.events > before {
            self.update_hash_chain();
        }
        free
    }

    /// Returns `true` if events scheduled for this incarnation are still valid. Client timers
    /// always pass, because their host checks them itself.
    #[inline(always)]
    pub(super) fn is_incarnation_live(&self, actor: ActorId, incarnation: u32) -> bool {
        let actor = &self.actors[actor.index()];
        if actor.role == Role::Client {
            return true;
        }
        actor.incarnation == incarnation && actor.state == State::Up
    }

    pub(super) fn fire_timer(
        &mut self,
        (id, token): (ActorId, Token),
        (armed, lineage): (u64, Lineage),
        slot: &Slot,
    ) {
        let Some(host) = self.host_index(id) else { return };
        let e = self.journal.next_line_number();
        if self.call_host(host, HostInput::Timer { actor: id, token }, e, lineage) {
            return;
        }
        if self.journal.is_enabled() {
            let name = match self.queue.event(slot) {
                Event::Timer { name, .. } => name.as_deref(),
                _ => None,
            };
            let armed = Some(armed).filter(|&armed| armed != UNSOLICITED);
            self.journal.write_timer((e, self.now), &self.actors[id.index()].text, (name, armed));
        } else {
            self.journal.skip_line();
        }
        self.hash_event(1, id, lineage.0);
        self.record_observation(|| Observation::Timer { actor: id });
        self.execute_outputs(e);
    }

    /// Passes an input to a host and executes its outputs, without writing a trace line for the
    /// input.
    pub(super) fn step_host(
        &mut self,
        host: usize,
        input: HostInput<'_>,
        e: u64,
        lineage: Lineage,
    ) {
        if !self.call_host(host, input, e, lineage) {
            self.execute_outputs(e);
        }
    }

    /// Passes an input to a host and leaves its outputs in `self.out`. Returns `true` if the input
    /// was stale.
    #[inline(always)]
    pub(super) fn call_host(
        &mut self,
        host: usize,
        input: HostInput<'_>,
        e: u64,
        lineage: Lineage,
    ) -> bool {
        self.out.clear();
        let at = self.current_moment(e, lineage);
        self.hosts[host].step(at, input, &mut self.out);
        self.out.stale
    }

    /// Flushes the hosts once all events due at the current time have been passed to them.
    pub(super) fn flush_hosts(&mut self) {
        for host in self.unflushed.drain(..) {
            self.hosts[host].flush();
        }
    }

    pub(super) fn collect_output(&mut self, host: usize) {
        self.out.clear();
        let at = self.current_moment(self.journal.next_line_number(), Lineage::default());
        self.hosts[host].collect(at, &mut self.out);
        self.execute_outputs(UNSOLICITED);
        self.check_invariants();
        self.begin_triggered_faults();
        // Unsolicited process output does not count as an event, but can still fill the queue.
        self.check_limits();
    }

    pub(super) fn current_moment(&self, e: u64, lineage: Lineage) -> Moment {
        let wall = self.clock.wall_ns(self.now);
        Moment { now: Instant(self.now), wall, event: EventNo(e), lineage }
    }

    pub(super) fn host_index(&self, actor: ActorId) -> Option<usize> {
        self.actors.get(actor.index())?.host
    }

    /// Counts an event and folds it into the hash.
    #[inline(always)]
    pub(super) fn hash_event(&mut self, kind: u64, id: ActorId, payload: u64) {
        let actor = &mut self.actors[id.index()];
        let who = kind << 56 | u64::from(actor.incarnation) << 32 | u64::from(id.0);
        self.hash.update_three_words([self.now, who, payload]);
        self.instant_events += 1;
        self.events += 1;
        // Per-actor counts are needed only once an instant has suspiciously many events.
        if self.instant_events > self.bounds.instant_events_max / 2 {
            let instant =
                if actor.instant_events.0 == self.now { actor.instant_events.1 } else { 0 };
            actor.instant_events = (self.now, instant + 1);
        }
        self.check_limits();
    }

    pub(super) fn actor_name(&self, id: ActorId) -> &str {
        self.actors.get(id.index()).map_or("?", |actor| &actor.name)
    }

    /// Sends a notice to the clients only.
    pub(super) fn notify_clients(&mut self, node: ActorId, notice: Notice, e: u64) {
        if let Some(clients) = self.clients {
            self.step_host(clients, HostInput::Notice { node, notice }, e, Lineage::default());
        }
    }

    /// Sends a notice to the clients and to the local services.
    pub(super) fn broadcast_notice(
        &mut self,
        node: ActorId,
        notice: Notice,
        e: u64,
        lineage: Lineage,
    ) {
        let is_local = |actor: &&Actor| actor.route == Route::Local;
        let local = self.actors.iter().filter(is_local).filter_map(|it| it.host);
        let local: Vec<usize> = local.collect();
        for host in self.clients.into_iter().chain(local) {
            self.step_host(host, HostInput::Notice { node, notice }, e, lineage);
        }
    }
}
