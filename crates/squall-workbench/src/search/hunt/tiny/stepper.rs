//! Performs and records the steps of a tiny run.
//!
//! Every message between two nodes is either passed or held at the moment it is sent. A passed
//! message travels as usual. A held one is dropped, and becomes a delayed message if a later step
//! delivers it. So the plan has faults only where the steps depart from the network's own order.

use std::sync::Arc;

use squall_world::Plan;
use squall_world::faults::FaultKind;

use super::super::Hunt;
use super::super::director::{MessageState, RunController, Turn, WaitLimit};
use super::steps::{MessageRef, Request, Step, StepAction, StepList};

/// No message arrives later than this after it was sent, in ns. It is TCP's maximum segment
/// lifetime, on which programs may rely.
const MESSAGE_AGE_MAX_NS: u64 = 120_000_000_000;

pub(super) struct Stepper<'d, 's> {
    pub(super) director: &'d mut RunController<'s>,
    pub(super) steps: Vec<StepAction>,
    /// The history of each of the director's messages.
    pub(super) fates: Vec<Fate>,
    pub(super) paused: Option<usize>,
    /// The latest step that was not a delivery. It is the cause of a turn that has no other.
    last_action: Option<usize>,
    last_step_ns: u64,
    may_delay: bool,
    may_copy: bool,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Fate {
    /// The step that made its sender send it.
    pub(super) cause: Option<usize>,
    /// The latest step that has delivered it.
    delivery: Option<usize>,
    sent_ns: u64,
}

impl<'d, 's> Stepper<'d, 's> {
    pub(super) fn new(director: &'d mut RunController<'s>, hunt: &Hunt) -> Self {
        let now_ns = director.now_ns();
        let before_first_step = Fate { cause: None, delivery: None, sent_ns: now_ns };
        Self {
            fates: vec![before_first_step; director.messages.len()],
            director,
            steps: Vec::new(),
            paused: None,
            last_action: None,
            last_step_ns: now_ns,
            may_delay: hunt.allows_fault(FaultKind::Delay),
            may_copy: hunt.allows_fault(FaultKind::Dup),
        }
    }

    pub(super) fn into_list(self, base_plan: Arc<Plan>) -> StepList {
        let steps = self.steps.into_iter().enumerate().map(|(id, action)| Step { id, action });
        StepList { base_plan, steps: steps.collect(), messages_count: self.director.messages.len() }
    }

    /// Runs the World until a node sends something. Returns the turn, and its messages to other
    /// nodes, each of which the caller must [pass](Self::pass) or [hold](Self::hold).
    pub(super) fn next_turn(&mut self, until: WaitLimit) -> Option<(Turn, Vec<usize>)> {
        let turn = self.director.next_turn(until)?;
        if turn.is_timer() {
            let after_ns = self.director.now_ns() - self.last_step_ns;
            let output = Arc::clone(&turn.class.output);
            self.record(StepAction::Timer { node: turn.node, output, after_ns });
        }

        // A node's message to itself is no step, so its effects belong to its own cause.
        let input = turn.input.map(|index| self.fates[index]);
        let cause = input.map_or(self.last_action, |fate| fate.delivery.or(fate.cause));
        let sent_ns = self.director.now_ns();
        assert!(self.fates.len() <= turn.messages.start, "turns arrive in order");
        self.fates.resize(turn.messages.end, Fate { cause, delivery: None, sent_ns });

        let is_remote = |index: &usize| self.director.messages[*index].to != turn.node;
        let sent = turn.messages.clone().filter(is_remote).collect();
        Some((turn, sent))
    }

    /// Lets a message that has just been sent travel as usual.
    pub(super) fn pass(&mut self, index: usize) {
        self.record_delivery(index);
    }

    pub(super) fn hold(&mut self, index: usize) {
        self.director.drop_message(index);
    }

    /// Returns whether a message was held, and may still arrive.
    pub(super) fn is_held(&self, index: usize) -> bool {
        self.may_delay && self.is_fresh(index) && self.state(index) == MessageState::Lost
    }

    /// Returns whether a message has arrived, and may arrive again.
    pub(super) fn is_repeatable(&self, index: usize) -> bool {
        let has_arrived =
            matches!(self.state(index), MessageState::Delivered | MessageState::DeliveredLate);
        self.may_copy && self.is_fresh(index) && has_arrived
    }

    /// Delivers a held message, or a copy of one that has arrived.
    pub(super) fn deliver(&mut self, index: usize) {
        assert!(self.is_held(index) || self.is_repeatable(index));
        self.record_delivery(index);
        self.director.deliver_late(index);
    }

    pub(super) fn request(&mut self, request: Request) {
        self.director.send_request(request.node, request.f, request.args.clone());
        self.record(StepAction::Request(request));
    }

    pub(super) fn restart(&mut self, node: usize, loses_power: bool) {
        self.director.restart(node, loses_power);
        self.record(StepAction::Restart { node, loses_power });
    }

    /// Lets the paused node continue, and pauses `node` if that is given.
    pub(super) fn pause(&mut self, node: Option<usize>) {
        if self.paused != node {
            self.paused = node;
            self.director.stop_node(node.map(|node| (node, FaultKind::Pause)));
            self.record(StepAction::Pause(node));
        }
    }

    pub(super) fn pause_all(&mut self, ns: u64) {
        self.director.pause_all(ns);
        self.record(StepAction::PauseAll(ns));
    }

    /// Records that time has passed since the last step.
    pub(super) fn record_sleep(&mut self) {
        self.record(StepAction::Sleep(self.director.now_ns() - self.last_step_ns));
    }

    /// Returns the time of the last step.
    pub(super) const fn last_step_ns(&self) -> u64 {
        self.last_step_ns
    }

    pub(super) fn reference(&self, index: usize) -> MessageRef {
        let messages = &self.director.messages;
        let message = &messages[index];
        let cause = self.fates[index].cause;
        let is_similar = |other: &usize| {
            self.fates[*other].cause == cause
                && messages[*other].has_link_and_name(message.from, message.to, &message.name)
        };
        MessageRef {
            from: message.from,
            to: message.to,
            name: Arc::clone(&message.name),
            cause,
            position: (0..index).filter(is_similar).count(),
            is_copy: self.fates[index].delivery.is_some(),
        }
    }

    fn record_delivery(&mut self, index: usize) {
        let reference = self.reference(index);
        self.fates[index].delivery = Some(self.steps.len());
        self.record(StepAction::Deliver(reference));
    }

    fn record(&mut self, action: StepAction) {
        if !matches!(action, StepAction::Deliver(_)) {
            self.last_action = Some(self.steps.len());
        }
        self.steps.push(action);
        self.last_step_ns = self.director.now_ns();
    }

    fn state(&self, index: usize) -> MessageState {
        self.director.messages[index].state
    }

    /// Returns whether a message is between two nodes, and not too old to arrive.
    fn is_fresh(&self, index: usize) -> bool {
        let message = &self.director.messages[index];
        let age_ns = self.director.now_ns() - self.fates[index].sent_ns;
        message.from != message.to && age_ns <= MESSAGE_AGE_MAX_NS
    }
}
