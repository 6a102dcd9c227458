//! Faults that start on a trigger.

use super::{Event, World};
use crate::edit::Edit;
use crate::trigger::{Trigger, TriggerEvent};

/// The plan's triggers that are still armed, and those that have just fired.
#[derive(Clone, Debug, Default)]
pub(super) struct Triggers {
    waiting: Vec<Waiting>,
    fired: Vec<Fired>,
    /// The triggers that were still armed when the cluster healed.
    unmet: Vec<Waiting>,
}

#[derive(Clone, Debug)]
struct Waiting {
    fault: usize,
    trigger: Trigger,
    after_ns: u64,
    /// The number of matches still needed.
    left: u64,
}

#[derive(Clone, Copy, Debug)]
struct Fired {
    fault: usize,
    after_ns: u64,
    /// The trace line of the event that fired the trigger.
    line: u64,
}

impl Triggers {
    pub(super) fn arm(&mut self, fault: usize, trigger: &Trigger, after_ns: u64) {
        let left = trigger.nth.unwrap_or(1);
        self.waiting.push(Waiting { fault, trigger: trigger.clone(), after_ns, left });
    }

    /// Disarms the trigger of a fault that has started.
    pub(super) fn forget(&mut self, fault: usize) {
        self.waiting.retain(|waiting| waiting.fault != fault);
    }

    pub(super) fn disarm(&mut self) {
        self.unmet.append(&mut self.waiting);
    }

    /// Returns `true` if any trigger is armed. If none is, events need not be matched.
    pub(super) const fn is_armed(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Returns `true` if this node's next write starts a fault.
    pub(super) fn awaits_write_of(&self, node: &str) -> bool {
        let write = TriggerEvent::Write { file: Trigger::ANY_FILE, node };
        let is_due = |waiting: &Waiting| waiting.left == 1 && waiting.after_ns == 0;
        self.waiting.iter().any(|waiting| is_due(waiting) && waiting.trigger.matches(write))
    }

    /// Matches an event against the armed triggers. `line` is the event's trace line.
    pub(super) fn see(&mut self, happening: TriggerEvent<'_>, line: u64) {
        let Self { waiting, fired, unmet: _ } = self;
        waiting.retain_mut(|waiting| {
            if waiting.trigger.matches(happening) {
                waiting.left -= 1;
            }
            if waiting.left == 0 {
                fired.push(Fired { fault: waiting.fault, after_ns: waiting.after_ns, line });
            }
            waiting.left > 0
        });
    }
}

impl World {
    /// Describes the triggers that never fired and the edits that never matched. A mistyped name
    /// would otherwise go unnoticed.
    pub(super) fn unmet(&self) -> Vec<String> {
        let Triggers { waiting, unmet, .. } = &self.triggers;
        let event = |waiting: &Waiting| {
            let id = self.plan.events[waiting.fault].id;
            let what = serde_json::to_string(&waiting.trigger).unwrap_or_default();
            let wanted = waiting.trigger.nth.unwrap_or(1);
            let seen = wanted - waiting.left;
            format!("event {id} was never triggered by {what}: saw {seen} of {wanted} matches")
        };
        let events = waiting.iter().chain(unmet).map(event);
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
            self.begin_all_triggered_faults();
        }
    }

    #[cold]
    fn begin_all_triggered_faults(&mut self) {
        while !self.triggers.fired.is_empty() {
            for Fired { fault, after_ns, line } in std::mem::take(&mut self.triggers.fired) {
                let begin = self.now.saturating_add(after_ns);
                let length = self.plan.events[fault].for_us.saturating_mul(1_000);
                if after_ns == 0 {
                    self.fault_begins(fault, Some(line));
                } else {
                    self.queue.push(begin, Event::FaultBegin { fault, cause: Some(line) });
                }
                // If the trigger was armed at a set time, the fault's end is already scheduled.
                if self.plan.events[fault].at_us.is_none() {
                    self.queue.push(begin.saturating_add(length), Event::FaultEnd(fault));
                }
            }
        }
    }
}
