//! Keeps a page, which may show any time of the run, from undoing actions unnoticed.
//!
//! The page owns the displayed time, but only squall parses commands and knows all actions. The
//! page therefore sends `preview COMMAND` before each command.

use serde_json::{Value, json};
use squall_page::commands::Action;

use super::{AppliedAction, InteractiveRun, actions, to_nanos};

/// The start of a page's request for the effects of a command.
pub(super) const PREVIEW_PREFIX: &str = "preview ";

impl InteractiveRun {
    /// Describes a command at `at_us`, without executing it:
    ///
    /// | field | meaning |
    /// |---|---|
    /// | `back`, `wait` | it only moves the displayed time, by this many µs |
    /// | `return` | it only switches to the other timeline |
    /// | `finish` | it ends the run |
    /// | `undoes` | the later actions that it would undo |
    /// | `latest` | a time after all of those, in µs |
    pub(super) fn preview(&mut self, at_us: u64, words: &str) -> Value {
        match self.parse_action(Some(at_us), words) {
            Ok(Action::Back(time)) => json!({ "back": to_nanos(time) / 1_000 }),
            Ok(Action::Wait(time)) => json!({ "wait": to_nanos(time) / 1_000 }),
            Ok(Action::Return) => json!({ "return": true }),
            Ok(Action::Finish) => json!({ "finish": true }),
            Ok(action) => {
                let undone = self.undone_by(self.action_time_ns(Some(at_us)), &action);
                let undone: Vec<_> = undone.iter().map(|done| done.action.to_string()).collect();
                json!({ "undoes": undone, "latest": self.reached_ns() / 1_000 })
            }
            // The command itself reports its error.
            Err(_) => json!({}),
        }
    }

    /// Returns the actions that `action` would undo at `at_ns`.
    pub(super) fn undone_by(&self, at_ns: u64, action: &Action) -> &[AppliedAction] {
        match action {
            // These keep all actions, or exist to undo them.
            Action::Help(_)
            | Action::Status
            | Action::Wait(_)
            | Action::Step
            | Action::Back(_)
            | Action::Return
            | Action::Finish => &[],
            _ => self.actions_after(at_ns),
        }
    }

    /// Returns the plan time of `at_ns`, but after all actions of that instant. These are 1 µs
    /// apart.
    pub(super) fn end_of_instant_us(&self, at_ns: u64) -> u64 {
        let times = self.actions.iter().map(|done| done.at_us);
        times.fold(
            self.stage.to_plan_us(at_ns),
            |end_us, at_us| {
                if at_us == end_us + 1 { at_us } else { end_us }
            },
        )
    }

    /// Returns the latest time that the user has seen or acted at, in ns since the start.
    pub(super) fn reached_ns(&self) -> u64 {
        let acted_ns = self.actions.last().map(|done| self.stage.to_run_ns(done.at_us + 1));
        acted_ns.unwrap_or(0).max(self.seen_ns)
    }

    /// Returns the time at which a new page opens, in µs, unless that is the run's beginning.
    pub(super) fn resume_us(&self) -> Option<u64> {
        let opening_ns = self.original.as_ref().map_or(0, |original| original.opening_ns);
        let begin_ns = opening_ns.max(self.stage.to_run_ns(0) + self.lead_ns);
        let end_ns = if self.is_finished { self.stage.simulated_ns } else { self.reached_ns() };
        (end_ns > begin_ns).then_some(end_ns / 1_000)
    }

    /// Returns the background load at `at_ns`, in requests per second.
    pub(super) fn load_at(&self, at_ns: u64) -> u64 {
        let earlier_count = self.actions.len() - self.actions_after(at_ns).len();
        let set = self.actions[..earlier_count].iter().rev().find_map(|done| match done.action {
            Action::Load(rate) => Some(rate),
            _ => None,
        });
        set.unwrap_or_else(|| actions::current_load(&self.base_plan))
    }

    fn actions_after(&self, at_ns: u64) -> &[AppliedAction] {
        let end_us = self.end_of_instant_us(at_ns);
        &self.actions[self.actions.partition_point(|done| done.at_us <= end_us)..]
    }
}
