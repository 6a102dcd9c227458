//! Extends the plan of a running World, for interactive use.
//!
//! Added events are queued as if they had been in the plan from the start. An interactive run and a
//! replay of its final plan therefore have the same hash.

use std::io::Write;
use std::sync::Arc;

use squall_history::trace::Role;
use squall_node::{ActorId, Lineage};

use super::outputs::UNSOLICITED;
use super::{End, PlannedFault, Report, World};
use crate::host::Phase;
use crate::plan::{Plan, PlanError};

impl World {
    /// Continues the run with an extended plan. The new plan may append faults, end existing faults
    /// earlier, and change the knobs that the clients read. Events that are due at the current time
    /// run next.
    ///
    /// Edits to messages that have already been sent have no effect. To apply those, rerun the
    /// plan.
    ///
    /// # Errors
    /// Fails if the plan is invalid or is not an extension of this run's plan.
    pub fn amend(&mut self, plan: &Arc<Plan>) -> Result<(), PlanError> {
        plan.check()?;
        let known = self.faults.len();
        let ids = |plan: &Plan| plan.events.iter().take(known).map(|it| it.id).collect::<Vec<_>>();
        if plan.seed != self.plan.seed
            || plan.nodes != self.plan.nodes
            || ids(plan) != ids(&self.plan)
        {
            return Err(PlanError("the plan belongs to another run".to_owned()));
        }
        let is_node = |id: &ActorId| self.actors[id.index()].role == Role::Node;
        let of = |name: &str| self.names.get(name).copied().filter(is_node);
        let added = plan.events[known..].iter().map(|event| PlannedFault::from_event(event, &of));
        let added = added.collect::<Result<Vec<_>, _>>()?;
        self.faults.extend(added);
        self.edits_matched.resize(plan.edits.len(), false);
        let before = std::mem::replace(&mut self.plan, Arc::clone(plan));
        if self.phase == Some(Phase::Main) {
            for fault in 0..self.faults.len() {
                match before.events.get(fault) {
                    None => self.schedule_fault(fault),
                    Some(event) if event.for_us != self.plan.events[fault].for_us => {
                        self.schedule_fault_end(fault);
                    }
                    Some(_) => {}
                }
            }
        }
        if let Some(clients) = self.clients {
            self.out.clear();
            let at = self.current_moment(self.journal.next_line_number(), Lineage::default());
            self.hosts[clients].amend(at, plan, &mut self.out);
            self.execute_outputs(UNSOLICITED);
        }
        Ok(())
    }

    /// Returns the start of the main phase in ns since the start of the run. Times in the plan are
    /// relative to it.
    #[must_use]
    pub fn main_phase_start_ns(&self) -> Option<u64> {
        self.phase.map(|_| self.main_ns)
    }

    /// Returns `true` if this edit of the plan has matched a message.
    #[must_use]
    pub fn has_applied_edit(&self, edit: usize) -> bool {
        self.edits_matched.get(edit) == Some(&true)
    }

    /// Makes a forked World write its trace to `sink`, continuing from the line that the original
    /// had reached.
    pub fn resume_trace(&mut self, sink: Box<dyn Write>) {
        self.journal.switch_sink(sink);
        self.out.effects.observing = true;
    }

    /// Writes the buffered trace to its sink.
    pub fn flush_trace(&mut self) {
        self.journal.write_buffer();
    }

    /// Returns a report of the run so far, as if it had been interrupted now.
    #[must_use]
    pub fn partial_report(&self) -> Report {
        let exits =
            self.exits.iter().map(|(id, how)| (self.actor_name(*id).to_owned(), how.clone()));
        Report {
            end: self.end.clone().unwrap_or(End::Interrupted),
            hash: self.hash.value(),
            events: self.events,
            end_ns: self.now,
            lines: self.journal.next_line_number(),
            history: self.history.clone(),
            net: self.network.counts,
            findings: self.findings.clone(),
            exits: exits.collect(),
            marks: self.marks.clone(),
            unmet: Vec::new(),
            chain: super::Chain::Off,
            trace_error: None,
            late_ns: Vec::new(),
        }
    }
}
