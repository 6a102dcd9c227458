//! The faults and the competing requests that disturb one step.

use squall_collections::sort;
use squall_world::faults::FaultKind;

use super::super::super::director::{MessageState, Turn};
use super::super::super::plans::pick;
use super::super::super::script::Link;
use super::super::late::LatePolicy;
use super::super::{interrupt_write, random_node};
use super::{Request, Rounds};
use crate::search::hunt::odds;

// The probabilities that are not on the scale of `odds`.
const HEAL_WITHOUT_OUTSIDERS_PERCENT: u64 = 10;
const RESTART_GROUP_PERCENT: u64 = 15;
const HOLD_DURING_PARTITION_PERCENT: u64 = 25;
const STOP_WITHOUT_UNSENT_WRITE_PERCENT: u64 = 15;

/// The number of recent messages among which those in flight are looked for.
const RECENT_MESSAGES: usize = 32;
/// The number of consecutive messages to a node that are repeated together.
const EXCHANGE_MESSAGES: usize = 4;

/// A change to a node that has just taken a step.
#[derive(Clone, Copy, Debug)]
enum StepMutation {
    Heal,
    /// It is cut off, possibly with writes that only it knows.
    Isolate,
    /// It stays in a majority from which other nodes are cut off.
    Pivot,
    Restart,
    CompetingRequests,
    OldMessages,
    /// One of its messages is mutated.
    Output,
}

/// A change to a message that is about to arrive.
#[derive(Clone, Copy, Debug)]
enum InputMutation {
    Hold,
    Copy,
    /// The sender's other messages are held.
    HoldOthers,
    CutLink,
    IsolateRecipient,
    RestartRecipient,
    InterruptWrite,
}

impl Rounds<'_, '_> {
    pub(super) fn mutate_step(&mut self, node: usize) {
        use StepMutation::{CompetingRequests, Heal, Isolate, OldMessages, Output, Pivot, Restart};
        let choices = [
            Heal,
            Isolate,
            Isolate,
            Isolate,
            Pivot,
            Pivot,
            Pivot,
            Restart,
            Restart,
            CompetingRequests,
            OldMessages,
            Output,
        ];
        let mutation = pick(&mut self.random, &choices);
        match mutation {
            Heal => self.heal(),
            Isolate => self.isolate(node),
            Pivot => self.form_majority(&[node], self.focus),
            Restart => self.restart(node),
            CompetingRequests => {
                for _ in 0..pick(&mut self.random, &[1, 2, 3]) {
                    let other = random_node(self.director, &mut self.random);
                    let target = pick(&mut self.random, &[node, other]);
                    let choices =
                        [Request::Write, Request::Write, Request::Read(self.latest_key())];
                    let request = pick(&mut self.random, &choices);
                    self.send(target, request);
                }
            }
            OldMessages => self.deliver_old_messages(node),
            Output => self.mutate_output(node),
        }
        if matches!(mutation, Restart | OldMessages) && self.chance(odds::OFTEN) {
            self.form_majority(&[node], self.focus);
        }
    }

    pub(super) fn mutate_output(&mut self, node: usize) {
        let sent = self.in_flight(|from, _| from == node);
        if let Some(index) = self.random.pick(&sent) {
            self.mutate_input(*index);
        }
    }

    pub(super) fn mutate_input(&mut self, index: usize) {
        use InputMutation::{
            Copy, CutLink, Hold, HoldOthers, InterruptWrite, IsolateRecipient, RestartRecipient,
        };
        let from = self.director.messages[index].from;
        let to = self.director.messages[index].to;
        // The parent delivered this message late.
        let is_late = self.director.messages[index].state != MessageState::InFlight;
        self.held.extend(is_late.then_some(index));
        let choices = [
            Hold,
            Hold,
            Copy,
            HoldOthers,
            CutLink,
            IsolateRecipient,
            IsolateRecipient,
            IsolateRecipient,
            RestartRecipient,
            RestartRecipient,
            InterruptWrite,
            InterruptWrite,
        ];
        match pick(&mut self.random, &choices) {
            Hold => self.hold(index),
            Copy => self.held.push(index),
            HoldOthers => {
                for other in self.in_flight(|sender, recipient| sender == from && recipient != to) {
                    self.hold(other);
                }
                self.await_arrival(index);
                self.isolate(from);
            }
            CutLink if self.scope.allows(FaultKind::PartitionLink) && from != to => {
                self.held.push(index);
                self.director.cut_link(Link { from, to, is_one_way: false });
                self.group = (0..self.director.cluster_size()).collect();
                self.focus = pick(&mut self.random, &[from, to]);
            }
            CutLink | IsolateRecipient => self.isolate(to),
            RestartRecipient => {
                self.restart(to);
                if self.chance(odds::OFTEN) {
                    self.form_majority(&[from, to], self.focus);
                }
            }
            InterruptWrite => {
                interrupt_write(self.director, self.scope, to, &mut self.random);
                self.await_arrival(index);
                if self.chance(odds::OFTEN) {
                    self.form_majority(&[to], from);
                }
            }
        }
    }

    /// Heals the network or cuts off the node in focus, and sometimes restarts nodes.
    pub(super) fn change_majority(&mut self) {
        let newcomers = self.outsiders();
        self.classes.clear();
        let heal_percent =
            if newcomers.is_empty() { HEAL_WITHOUT_OUTSIDERS_PERCENT } else { odds::EVEN };
        if self.chance(heal_percent) {
            self.heal();
        } else {
            let other = pick(&mut self.random, &self.group);
            let node = pick(&mut self.random, &[self.focus, self.focus, self.focus, other]);
            self.isolate(node);
        }
        if self.chance(odds::OFTEN) {
            self.focus = self.random.pick(&newcomers).copied().unwrap_or(self.focus);
        }
        if self.chance(RESTART_GROUP_PERCENT) {
            for node in self.group.clone() {
                if self.chance(odds::USUALLY) {
                    self.restart(node);
                }
            }
        }
    }

    pub(super) fn release_held_messages(&mut self) {
        for index in std::mem::take(&mut self.held) {
            // A newer message might repair what an older one breaks.
            if self.director.is_outdated(index) {
                self.release(index);
            }
        }
        self.run_until_idle();
    }

    /// Delivers the messages that are held for a node, or else some old ones.
    pub(super) fn deliver_old_messages(&mut self, node: usize) {
        let mut own = self.held.clone();
        own.retain(|index| self.director.messages[*index].to == node);
        self.held.retain(|index| !own.contains(index));
        if own.is_empty() && self.chance(odds::EVEN) {
            // The messages that followed an old one are likely to belong to the same exchange.
            let first = self.late.choose_rare(self.director, Some(node), &mut self.random);
            let messages = &self.director.messages;
            let later = first.unwrap_or(messages.len())..messages.len();
            own.extend(later.filter(|index| messages[*index].to == node).take(EXCHANGE_MESSAGES));
        } else if own.is_empty() {
            for _ in 0..pick(&mut self.random, &[1, 2, 4]) {
                self.late.deliver_rare(self.director, Some(node), &mut self.random);
            }
        }
        own.into_iter().for_each(|index| self.release(index));
    }

    /// Delivers the held responses to an earlier message like those of this turn.
    pub(super) fn release_responses(&mut self, turn: &Turn) {
        for index in self.held.clone() {
            let message = &self.director.messages[index];
            if message.to == turn.node && message.cause.as_ref() == Some(&turn.class.output) {
                self.held.retain(|other| *other != index);
                self.release(index);
            }
        }
    }

    pub(super) fn hold_one_of(&mut self, turn: &Turn) {
        // A bare majority would make no progress.
        if (self.outsiders().is_empty() || self.chance(HOLD_DURING_PARTITION_PERCENT))
            && let Some(index) = self.random.pick(&Vec::from_iter(turn.messages.clone()))
        {
            self.hold(*index);
        }
    }

    pub(super) fn release(&mut self, index: usize) {
        if LatePolicy::new(self.scope, 100).allows(&self.director.messages[index], &mut self.random)
        {
            self.director.deliver_late(index);
        }
    }

    pub(super) fn hold(&mut self, index: usize) {
        let message = &self.director.messages[index];
        let is_possible = message.state == MessageState::InFlight && message.from != message.to;
        if is_possible && self.scope.allows(FaultKind::Drop) && !self.held.contains(&index) {
            self.director.drop_message(index);
            self.held.push(index);
        }
    }

    fn await_arrival(&mut self, index: usize) {
        let until = self.director.idle_wait_limit();
        while self.director.messages[index].state == MessageState::InFlight
            && self.director.next_turn(until).is_some()
        {}
    }

    pub(super) fn isolate(&mut self, node: usize) {
        if self.awaits_retry || self.chance(odds::USUALLY) {
            self.held.extend(self.in_flight(|from, to| from == node || to == node));
        }
        self.form_majority(&[], node);
        let has_unsent_write = self.chance(odds::SOMETIMES);
        if has_unsent_write {
            self.send(node, Request::Write);
            self.director.next_turn(self.director.idle_wait_limit());
        }
        let fault = pick(&mut self.random, &[FaultKind::Pause, FaultKind::Pause, FaultKind::Kill]);
        let stop_percent =
            if has_unsent_write { odds::OFTEN } else { STOP_WITHOUT_UNSENT_WRITE_PERCENT };
        if self.scope.allows(fault) && self.chance(stop_percent) {
            self.director.stop_node(Some((node, fault)));
        }
    }

    /// Connects a bare majority that has the `members`, lacks `excluded` if possible, and shares
    /// few nodes with the previous one.
    pub(super) fn form_majority(&mut self, members: &[usize], excluded: usize) {
        let mut nodes = Vec::from_iter(0..self.director.cluster_size());
        self.random.shuffle(&mut nodes);
        sort::by_key(&mut nodes, |node| {
            (!members.contains(node), *node == excluded, self.group.contains(node))
        });
        nodes.truncate(nodes.len() / 2 + 1);
        self.focus = pick(&mut self.random, &nodes);
        self.set_group(nodes);
    }

    pub(super) fn heal(&mut self) {
        self.set_group((0..self.director.cluster_size()).collect());
    }

    pub(super) fn set_group(&mut self, group: Vec<usize>) {
        self.director.stop_node(None);
        if self.scope.allows(FaultKind::Partition) || group.len() == self.director.cluster_size() {
            self.director.partition(&group);
        }
        self.group = group;
    }

    pub(super) fn restart(&mut self, node: usize) {
        if self.scope.allows(FaultKind::Kill) {
            let loses_power =
                !self.scope.hunt.settings.has_program() && self.chance(odds::POWER_LOSS);
            self.director.restart(node, loses_power);
        }
    }

    /// Returns the messages in flight whose sender and recipient match.
    pub(super) fn in_flight(&self, matches: impl Fn(usize, usize) -> bool) -> Vec<usize> {
        let messages = &self.director.messages;
        let recent =
            messages.iter().enumerate().skip(messages.len().saturating_sub(RECENT_MESSAGES));
        let chosen =
            recent.filter(|(_, it)| it.state == MessageState::InFlight && matches(it.from, it.to));
        chosen.map(|(index, _)| index).collect()
    }
}
