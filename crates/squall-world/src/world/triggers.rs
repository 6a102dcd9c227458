//! Faults that start on a trigger.

use squall_node::ActorId;

use super::{Event, World};
use crate::edit::Edit;
use crate::trigger::{Trigger, TriggerEvent};

/// The plan's triggers that are still armed, and those that have just fired.
#[derive(Clone, Debug, Default)]
pub(super) struct Triggers {
    armed: Vec<ArmedTrigger>,
    fired: Vec<FiredTrigger>,
    /// The triggers that were still armed when the cluster healed.
    unfired: Vec<ArmedTrigger>,
    /// The nodes that have been making checkpoints since their restart, and still await `init`.
    pub(super) watched_restarts: Vec<ActorId>,
}

#[derive(Clone, Debug)]
struct ArmedTrigger {
    fault: usize,
    trigger: Trigger,
    after_ns: u64,
    /// The number of matches still needed.
    remaining_matches: u64,
}

#[derive(Clone, Copy, Debug)]
struct FiredTrigger {
    fault: usize,
    after_ns: u64,
    /// The trace line of the event that fired the trigger.
    line: u64,
}

impl Triggers {
    pub(super) fn arm(&mut self, fault: usize, trigger: &Trigger, after_ns: u64) {
        let remaining_matches = trigger.nth.unwrap_or(1);
        self.armed.push(ArmedTrigger {
            fault,
            trigger: trigger.clone(),
            after_ns,
            remaining_matches,
        });
    }

    /// Disarms the trigger of a fault that has started.
    pub(super) fn disarm_fault(&mut self, fault: usize) {
        self.armed.retain(|waiting| waiting.fault != fault);
    }

    pub(super) fn disarm_all(&mut self) {
        self.unfired.append(&mut self.armed);
    }

    /// Returns `true` if a trigger is armed or a restart is watched. Otherwise, events need not be
    /// matched.
    pub(super) const fn is_armed(&self) -> bool {
        !self.armed.is_empty() || !self.watched_restarts.is_empty()
    }

    /// Returns the faults that this node's next write starts, in the order of their arming.
    pub(super) fn armed_for_write(&self, node: &str) -> impl Iterator<Item = usize> {
        let write = TriggerEvent::Write { file: Trigger::ANY_FILE, node };
        let due = self.armed.iter().filter(|it| it.remaining_matches == 1 && it.after_ns == 0);
        due.filter(move |it| it.trigger.matches(write)).map(|it| it.fault)
    }

    /// Fires one fault's trigger. `line` is the trace line of the cause.
    pub(super) fn fire(&mut self, fault: usize, line: u64) {
        self.disarm_fault(fault);
        self.fired.push(FiredTrigger { fault, after_ns: 0, line });
    }

    /// Matches an event against the armed triggers. `line` is the event's trace line.
    pub(super) fn match_event(&mut self, happening: TriggerEvent<'_>, line: u64) {
        let Self { armed, fired, .. } = self;
        armed.retain_mut(|armed| {
            if armed.trigger.matches(happening) {
                armed.remaining_matches -= 1;
            }
            if armed.remaining_matches == 0 {
                fired.push(FiredTrigger { fault: armed.fault, after_ns: armed.after_ns, line });
            }
            armed.remaining_matches > 0
        });
    }
}

impl World {
    /// Describes the triggers that never fired and the edits that never matched. A mistyped name
    /// would otherwise go unnoticed.
    pub(super) fn describe_unmatched_triggers_and_edits(&self) -> Vec<String> {
        let Triggers { armed, unfired, .. } = &self.triggers;
        let event = |armed: &ArmedTrigger| {
            let id = self.plan.events[armed.fault].id;
            let what = serde_json::to_string(&armed.trigger).unwrap_or_default();
            let wanted = armed.trigger.nth.unwrap_or(1);
            let seen = wanted - armed.remaining_matches;
            format!("event {id} was never triggered by {what}: saw {seen} of {wanted} matches")
        };
        let events = armed.iter().chain(unfired).map(event);
        let edits = self.plan.edits.iter().enumerate().filter(|(at, _)| !self.edits_matched[*at]);
        let edit = |(at, edit): (usize, &Edit)| {
            let what = serde_json::to_string(edit).unwrap_or_default();
            format!("edit {} matched no message: {what}", at + 1)
        };
        events.chain(edits.map(edit)).collect()
    }

    /// Starts the faults that a step triggered, after its outputs have been executed. A node that
    /// is killed for sending a message has therefore sent it.
    #[inline(always)]
    pub(super) fn begin_triggered_faults(&mut self) {
        if !self.triggers.fired.is_empty() {
            self.begin_triggered_faults_slow();
        }
    }

    #[cold]
    fn begin_triggered_faults_slow(&mut self) {
        while !self.triggers.fired.is_empty() {
            for FiredTrigger { fault, after_ns, line } in std::mem::take(&mut self.triggers.fired) {
                let begin = self.now.saturating_add(after_ns);
                let length = self.plan.events[fault].for_us.saturating_mul(1_000);
                if after_ns == 0 {
                    self.begin_fault(fault, Some(line));
                } else {
                    self.queue.push(begin, Event::FaultBegin { fault, cause: Some(line) });
                }
                // Otherwise the fault's end was scheduled when its trigger was armed.
                let event = &self.plan.events[fault];
                if event.at_us.is_none() || event.waits() {
                    self.queue.push(begin.saturating_add(length), Event::FaultEnd(fault));
                }
            }
        }
    }
}
