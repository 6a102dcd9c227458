//! The faults of the local scheduler.

use super::super::super::director::{MessageState, Turn};
use super::super::super::plans::pick;
use super::super::super::script::Link;
use super::super::interrupt_write;
use super::super::late::LatePolicy;
use super::swarm::Reaction;
use super::{MS, Scheduler};
use crate::search::hunt::odds;
use squall_world::faults::FaultKind;

// The probability that is not on the scale of `odds`.
const UNSENT_WRITES_PERCENT: u64 = 40;

const OUTAGES: &[FaultKind] = &[
    FaultKind::Partition,
    FaultKind::Partition,
    FaultKind::PartitionLink,
    FaultKind::PartitionOneWay,
    FaultKind::Pause,
    FaultKind::Kill,
];
/// The outages of a node to which responses are on their way. Isolation loses all of them.
const REQUESTER_OUTAGES: &[FaultKind] = &[
    FaultKind::Partition,
    FaultKind::Partition,
    FaultKind::Partition,
    FaultKind::Pause,
    FaultKind::Kill,
];
/// The lengths of an outage, in acknowledged writes and in ms. It ends when either has passed.
const OUTAGE_WRITES: &[u64] = &[1, 1, 2, 3, 6, 15];
const OUTAGE_MS: &[u64] = &[100, 700, 1_500, 2_500, 4_000];
const SETTLE_MS: &[u64] = &[200, 1_200];
/// How late a message arrives, in requests and in ms. It arrives when both have passed.
const LATE_REQUESTS: &[u64] = &[0, 1, 1, 2, 4, 8, 16];
const LATE_MS: &[u64] = &[0, 0, 0, 100, 400, 1_200, 2_500];

const LOSSES: &[Reaction] = &[Reaction::Drop, Reaction::Hold];

/// A period in which a node is cut off from some others, paused or down.
pub(super) struct Outage {
    pub(super) node: usize,
    /// The other end, if only one link is cut.
    peer: Option<usize>,
    /// The number of acknowledged writes, and the time, at which the outage ends.
    ends_after: u64,
    ends_ns: u64,
}

/// A message that is to arrive after a number of requests, and no earlier than a time.
pub(super) struct LateMessage {
    index: usize,
    due_requests: u64,
    due_ns: u64,
}

impl Scheduler<'_, '_> {
    /// Ends and starts faults between two requests.
    pub(super) fn inject_faults(&mut self) {
        let now_ns = self.director.now_ns();
        let is_over = |it: &Outage| self.acknowledged >= it.ends_after || now_ns >= it.ends_ns;
        if self.outage.as_ref().is_some_and(is_over) {
            self.end_outage();
            // A node may catch up differently if no request arrives meanwhile.
            if self.chance(self.swarm.settle) {
                let ms = pick(&mut self.random, SETTLE_MS);
                self.sleep_until(now_ns + ms * MS);
            }
        }
        self.deliver_due_messages(self.load.requests);
        // Faults in an empty cluster can lose nothing.
        if self.acknowledged == 0 {
            return;
        }
        if self.outage.is_none() && self.draw_fault(self.swarm.outage) {
            let node = self.choose_victim();
            if self.start_outage(node, None, OUTAGES) == Some(FaultKind::Partition)
                && self.chance(UNSENT_WRITES_PERCENT)
            {
                self.stop_with_unsent_writes(node);
            }
        }
        if self.draw_fault(self.swarm.restart) {
            let node = self.choose_victim();
            self.restart(node);
        }
        if self.draw_fault(self.swarm.interrupted_write) {
            let node = self.choose_victim();
            let is_armed = interrupt_write(self.director, self.scope, node, &mut self.random);
            // Many of these faults never find a suitable step.
            if is_armed && self.chance(odds::EVEN) {
                self.count_fault();
            }
        }
        if self.draw_fault(self.swarm.late_delivery) {
            self.deliver_old_messages(None, 2);
            self.run_until_idle();
        }
    }

    pub(super) fn react_to_turn(&mut self, turn: &Turn) {
        let inputs = self.director.inputs_count;
        let (reactions, rarity) = self.reflexes.record(&turn.class, inputs, &mut self.random);
        self.replay_related_messages(turn, rarity);
        for index in turn.messages.clone() {
            if self.acknowledged > 0 && self.draw_fault(self.swarm.lossiness) {
                let (reaction, left) = (pick(&mut self.random, LOSSES), self.faults_left);
                self.disturb_message(reaction, index);
                self.faults_left = left;
            }
        }
        for reaction in reactions {
            if !self.draw_fault(30 * rarity / 100) {
                continue;
            }
            let sent: Vec<usize> = turn.messages.clone().collect();
            let message = self.random.pick(&sent).copied();
            match (reaction, message) {
                (Reaction::Drop | Reaction::Hold | Reaction::Copy, Some(index)) => {
                    self.disturb_message(reaction, index);
                }
                (Reaction::Outage, _) if self.outage.is_none() => {
                    let recipient = message.map(|it| self.director.messages[it].to);
                    match recipient.filter(|_| self.chance(odds::EVEN)) {
                        Some(recipient) => self.start_outage(recipient, None, REQUESTER_OUTAGES),
                        None => self.start_outage(turn.node, recipient, OUTAGES),
                    };
                }
                (Reaction::Restart, _) => self.restart(turn.node),
                (Reaction::Request, _) => {
                    let node = self.random_node();
                    self.send_write(node);
                }
                _ => {}
            }
        }
    }

    /// Delivers old messages that the node may mistake for part of its current exchange.
    fn replay_related_messages(&mut self, turn: &Turn, rarity: u64) {
        let is_left_behind = self.outage.as_ref().is_some_and(|outage| outage.node == turn.node);
        if !is_left_behind && self.chance(self.swarm.replay_old_responses) {
            // Lost responses are rare enough for all of them to be tried.
            let copy_percent = self.late.copy_percent * u64::from(self.chance(rarity / 2));
            let responses = (turn.node, Some(&*turn.class.output));
            let late = LatePolicy { copy_percent, ..self.late };
            late.deliver_recent(self.director, responses, &mut self.random);
        }
        if let Some(input) = &turn.class.input
            && self.draw_fault(self.swarm.replay_previous * rarity / 100)
        {
            self.late.deliver_previous(self.director, (turn.node, input), &mut self.random);
        }
    }

    pub(super) fn react_to_restarts(&mut self) {
        while let Some(node) = self.load.restarted.pop() {
            self.suspect = Some(node);
            if self.chance(self.swarm.late_to_victim) {
                // The node may have forgotten the messages that it sent, or those that it received.
                let recipient = self.chance(odds::OFTEN).then_some(node);
                self.deliver_old_messages(recipient, 3);
            }
        }
    }

    /// Reads the write that `server` has just acknowledged through a node that may have missed it.
    pub(super) fn probe_left_behind(&mut self, server: usize) {
        let Some(Outage { node, peer, .. }) = self.outage else { return };
        if self.scope.hunt.settings.workload.has_final || !std::mem::take(&mut self.may_probe) {
            return;
        }
        let key = self.load.written.last().map_or(0, |(key, _)| *key);
        for node in [node].into_iter().chain(peer).filter(|node| *node != server) {
            // Old messages may convince the node that it is still in charge.
            let counts = match self.chance(self.swarm.late_to_victim) {
                true => pick(&mut self.random, &[[1, 0], [2, 0], [0, 4]]),
                false => [0, 0],
            };
            self.deliver_old_messages(Some(node), counts[0]);
            self.load.read_back(self.director, node, key);
            self.deliver_old_messages(Some(node), counts[1]);
        }
    }

    pub(super) fn end_faults(&mut self) {
        self.faults_left = 0;
        self.end_outage();
        self.deliver_due_messages(u64::MAX);
    }

    pub(super) fn restart_for_read_back(&mut self) {
        let everyone = self.chance(odds::OFTEN);
        for node in 0..self.director.cluster_size() {
            if everyone || node == self.victim {
                self.restart(node);
            }
        }
        self.run_until_idle();
    }

    fn draw_fault(&mut self, percent: u64) -> bool {
        self.faults_left > 0 && self.chance(percent)
    }

    fn count_fault(&mut self) {
        self.faults_left = self.faults_left.saturating_sub(1);
    }

    fn choose_victim(&mut self) -> usize {
        if !self.chance(self.swarm.same_victim) {
            self.victim = match self.random.below(5) {
                0 => self.leader,
                1 => self.director.busiest_node(),
                _ => self.random_node(),
            };
        }
        self.victim
    }

    /// Isolates, pauses or kills a node, or cuts its link to `peer` or to a random node. Returns
    /// the fault.
    fn start_outage(
        &mut self,
        node: usize,
        peer: Option<usize>,
        kinds: &[FaultKind],
    ) -> Option<FaultKind> {
        let size = self.director.cluster_size();
        let others: Vec<usize> = (0..size).filter(|other| *other != node).collect();
        let kinds: Vec<_> = kinds.iter().copied().filter(|it| self.scope.allows(*it)).collect();
        let peer = peer.filter(|peer| *peer != node).or_else(|| self.random.pick(&others).copied());
        let (kind, peer) = (*self.random.pick(&kinds)?, peer?);
        let (from, to) = if self.chance(odds::EVEN) { (node, peer) } else { (peer, node) };
        match kind {
            FaultKind::Partition => self.director.partition(&others),
            FaultKind::Pause | FaultKind::Kill => self.director.stop_node(Some((node, kind))),
            _ => self.director.cut_link(Link {
                from,
                to,
                is_one_way: kind == FaultKind::PartitionOneWay,
            }),
        }
        self.outage = Some(Outage {
            node,
            peer: matches!(kind, FaultKind::PartitionLink | FaultKind::PartitionOneWay)
                .then_some(peer),
            ends_after: self.acknowledged + pick(&mut self.random, OUTAGE_WRITES),
            ends_ns: self.director.now_ns() + pick(&mut self.random, OUTAGE_MS) * MS,
        });
        self.count_fault();
        Some(kind)
    }

    /// Gives an isolated node some writes, and stops it before it can react to its isolation.
    fn stop_with_unsent_writes(&mut self, node: usize) {
        let fault = if self.scope.allows(FaultKind::Kill) && self.chance(odds::EVEN) {
            FaultKind::Kill
        } else {
            FaultKind::Pause
        };
        if self.scope.allows(fault) {
            (0..pick(&mut self.random, &[1, 1, 2])).for_each(|_| self.send_write(node));
            self.run_until_idle();
            self.director.stop_node(Some((node, fault)));
        }
    }

    fn end_outage(&mut self) {
        if let Some(outage) = self.outage.take() {
            self.director.partition(&Vec::from_iter(0..self.director.cluster_size()));
            self.director.stop_node(None);
            self.suspect = Some(outage.node);
        }
    }

    fn restart(&mut self, node: usize) {
        if self.scope.allows(FaultKind::Kill) {
            let loses_power =
                !self.scope.hunt.settings.has_program() && self.chance(odds::POWER_LOSS);
            self.director.restart(node, loses_power);
            self.count_fault();
        }
    }

    fn disturb_message(&mut self, reaction: Reaction, index: usize) {
        let message = &self.director.messages[index];
        let is_allowed = match reaction {
            Reaction::Copy => self.scope.allows(FaultKind::Dup),
            Reaction::Hold => self.scope.allows(FaultKind::Drop) && self.late.may_delay,
            _ => self.scope.allows(FaultKind::Drop),
        };
        if !is_allowed || message.from == message.to || message.state != MessageState::InFlight {
            return;
        }
        if reaction != Reaction::Copy {
            self.director.drop_message(index);
        }
        if reaction != Reaction::Drop {
            let due_requests = self.load.requests + pick(&mut self.random, LATE_REQUESTS);
            let due_ns = self.director.now_ns() + pick(&mut self.random, LATE_MS) * MS;
            self.late_messages.push(LateMessage { index, due_requests, due_ns });
        }
        self.count_fault();
    }

    fn deliver_due_messages(&mut self, requests: u64) {
        while let Some(at) = self.late_messages.iter().position(|it| it.due_requests <= requests) {
            let LateMessage { index, due_ns, .. } = self.late_messages.remove(at);
            self.sleep_until(due_ns);
            let message = &self.director.messages[index];
            let is_allowed = match message.state {
                MessageState::Lost => self.late.may_delay,
                MessageState::Delivered => self.late.copy_percent > 0,
                MessageState::InFlight | MessageState::DeliveredLate => false,
            };
            if is_allowed {
                self.suspect = Some(message.to);
                self.director.deliver_late(index);
                self.run_until_idle();
            }
        }
    }

    /// Delivers old messages, to `node` if that is given.
    pub(super) fn deliver_old_messages(&mut self, node: Option<usize>, count: u64) {
        for _ in 0..count {
            let recipient = self.late.deliver_rare(self.director, node, &mut self.random);
            self.suspect = recipient.filter(|_| node.is_none()).or(self.suspect);
        }
    }
}
