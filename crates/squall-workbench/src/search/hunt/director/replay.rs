//! Repeats the beginning of an earlier run exactly, so that a scheduler can continue differently.

use super::super::script::Action;
use super::{MessageState, RunController, WaitLimit};

/// An action with the exact moment at which it was chosen.
#[derive(Clone, Debug)]
pub(in super::super) struct TimedAction {
    pub(super) at_ns: u64,
    /// The number of turns that the scheduler had seen.
    pub(super) turns: u64,
    pub(in super::super) action: Action,
    /// The index and the previous state of the message that it affects.
    pub(super) message: Option<(usize, MessageState)>,
}

impl RunController<'_> {
    /// Performs the actions before `end_ns`, and runs the World until then.
    pub(in super::super) fn replay(&mut self, actions: &[TimedAction], end_ns: u64) {
        for timed in actions.iter().take_while(|timed| timed.at_ns < end_ns) {
            self.advance(timed.at_ns, timed.turns);
            self.repeat(timed);
        }
        self.advance(end_ns, 0);
        while !self.pending_turns.is_empty() {
            self.next_turn(WaitLimit::Time(end_ns));
        }
    }

    fn advance(&mut self, at_ns: u64, turns: u64) {
        let limit = WaitLimit::Time(at_ns);
        while (self.clock_ns < at_ns || self.turns < turns) && self.next_turn(limit).is_some() {}
    }

    fn repeat(&mut self, timed: &TimedAction) {
        // A program that is not deterministic may have sent other messages this time.
        let state = |index: usize| self.messages.get(index).map(|message| message.state);
        let message = timed.message.filter(|(index, old)| state(*index) == Some(*old));
        match (&timed.action, message) {
            (Action::Request { node, f, args }, _) => self.send_request(*node, f, args.clone()),
            (Action::Partition(group), _) => self.partition(group),
            (Action::Restart { node, loses_power }, _) => self.restart(*node, *loses_power),
            (Action::CutLink(link), _) => self.cut_link(*link),
            (Action::Stop(stop), _) => self.stop_node(*stop),
            (Action::InterruptWrite { node, fault, point }, _) => {
                self.interrupt_write(*node, *fault, point.clone());
            }
            (Action::Drop(_), Some((index, _))) => self.drop_message(index),
            (Action::DeliverLate(_), Some((index, _))) => self.deliver_late(index),
            (Action::Drop(_) | Action::DeliverLate(_) | Action::Skip | Action::Finish, _) => {}
        }
    }
}
