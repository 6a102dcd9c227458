//! Lets a scheduler observe a running World, and extend its plan between two events.
//!
//! Unlike [`World::amend`], each addition takes constant time. Every addition is due in the future,
//! so a run of the extended plan delivers the same inputs to the same nodes.

use std::sync::Arc;

use squall_node::{ActorId, Lineage};

use super::outputs::UNSOLICITED;
use super::{HistoryRecord, PlannedFault, RecordKind, Report, World};
use crate::knobs::ClientAction;
use crate::plan::{EventPlan, Plan, PlanError, node_id};
use crate::{Edit, LateDelivery, MessageSelector, Symbol};

/// An event that a scheduler can react to. `id` identifies a message and all its copies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the fields are named as in the trace")]
pub enum Observation {
    /// A message was sent over the network, after `k` others of its name on the same link.
    Sent { id: u64, from: ActorId, to: ActorId, name: Symbol, k: u64 },
    /// A message from the network was delivered.
    Received { id: u64, from: ActorId, to: ActorId, name: Symbol },
    /// A message was lost.
    Lost { id: u64 },
    /// A timer fired, or the `timer` service responded.
    Timer { actor: ActorId },
    /// A fault affects the message that is about to be sent: it is lost, or takes this much longer.
    Disturbed { id: u64, delay_ns: Option<u64> },
    /// A fault delays the request that is about to be sent, and blocks its sender's later messages.
    Blocked { id: u64, delay_ns: u64 },
    /// A fault duplicates the message that is about to be sent. The copy arrives at `due_ns`.
    Duplicated { id: u64, due_ns: u64 },
    /// A `sometimes` assertion holds for the first time.
    Goal { name_hash: u64 },
}

impl World {
    /// Starts collecting observations, and retaining messages for late delivery.
    pub fn start_observing(&mut self) {
        self.observations = Some(Vec::new());
    }

    /// Moves the observations since the last call to `out`.
    pub fn take_observations(&mut self, out: &mut Vec<Observation>) {
        self.observations.iter_mut().for_each(|all| out.append(all));
    }

    #[inline(always)]
    pub(super) fn record_observation(&mut self, observation: impl FnOnce() -> Observation) {
        if let Some(all) = &mut self.observations {
            all.push(observation());
        }
    }

    pub(super) fn observe_disturbance(&mut self, id: u64, delay_ns: Option<u64>) {
        let Some(all) = &mut self.observations else { return };
        all.extend((delay_ns != Some(0)).then_some(Observation::Disturbed { id, delay_ns }));
        let due = self.network.duplicate_delays.iter().map(|it| self.now.saturating_add(*it));
        all.extend(due.map(|due_ns| Observation::Duplicated { id, due_ns }));
    }

    /// Returns the text of a message name.
    #[must_use]
    pub fn message_name(&self, name: Symbol) -> &str {
        self.network.symbols.text(name)
    }

    /// Returns the name of the sender or the recipient in an observation.
    #[must_use]
    pub fn observed_actor_name(&self, actor: ActorId) -> &str {
        self.actor_name(actor)
    }

    /// Returns the operations, faults and lifecycle changes so far.
    #[must_use]
    pub fn history_records(&self) -> &[HistoryRecord] {
        &self.history
    }

    /// Returns the time of the next event in ns since the start, if there is one.
    #[must_use]
    pub fn next_event_ns(&self) -> Option<u64> {
        self.queue.next_time()
    }

    /// Returns the plan with all additions.
    #[must_use]
    pub fn plan(&self) -> &Arc<Plan> {
        &self.plan
    }

    /// Adds a fault during the main phase, and returns its index among the plan's events.
    ///
    /// # Errors
    /// Fails if the kind of fault, a key or a node is unknown.
    pub fn add_fault(&mut self, event: EventPlan) -> Result<usize, PlanError> {
        self.faults
            .push(PlannedFault::from_event(&event, &|name| node_id(&self.plan.nodes, name))?);
        Arc::make_mut(&mut self.plan).events.push(event);
        self.schedule_fault(self.faults.len() - 1);
        Ok(self.faults.len() - 1)
    }

    /// Shortens a fault that has a fixed start, so that it ends at `at_us` in the main phase.
    pub fn end_fault(&mut self, index: usize, at_us: u64) {
        let event = &mut Arc::make_mut(&mut self.plan).events[index];
        event.for_us = event.for_us.min(at_us.saturating_sub(event.at_us.unwrap_or(0)));
        self.schedule_fault_end(index);
    }

    /// Adds a late delivery during the main phase. Unless it is a copy, the original must have been
    /// lost.
    pub fn add_late_delivery(&mut self, late: LateDelivery) {
        Arc::make_mut(&mut self.plan).knobs.late.push(late.clone());
        self.late_deliveries.planned.push(late);
        self.schedule_late_delivery(self.late_deliveries.planned.len() - 1);
    }

    /// Drops the message `id`, which is in flight. The plan drops it when it is sent.
    pub fn drop_message(&mut self, id: u64, message: MessageSelector) {
        self.network.dropped_ids.push(id);
        Arc::make_mut(&mut self.plan).edits.push(Edit::Drop(message));
        self.edits_matched.push(true);
        let what = RecordKind::Edited { until_ns: self.now };
        self.history.push(HistoryRecord { time_ns: self.now, what });
    }

    /// Adds an action of the clients during the main phase.
    pub fn add_client_action(&mut self, action: ClientAction) {
        if let Some(clients) = self.clients {
            self.out.clear();
            let at = self.current_moment(self.journal.next_line_number(), Lineage::default());
            self.hosts[clients].schedule_client_action(at, &action, &mut self.out);
            self.execute_outputs(UNSOLICITED);
        }

        let clients = &mut Arc::make_mut(&mut self.plan).knobs.clients;
        match action {
            ClientAction::Request(request) => clients.asks.get_or_insert_default().push(request),
            ClientAction::Finish { at_us } => clients.finish_us = Some(at_us),
        }
    }

    /// Ends the run now. Unless it was already over, it counts as interrupted.
    #[must_use]
    pub fn stop(mut self) -> Report {
        self.end.get_or_insert(super::End::Interrupted);
        self.into_report()
    }
}
