//! The episodes in which a node rebuilds its state, from its files or from other nodes.

use super::super::super::interrupt_write;
use super::super::{MS, Request};
use super::Episodes;
use crate::search::hunt::director::WaitLimit;
use crate::search::hunt::odds;
use squall_world::faults::FaultKind;

// The probabilities that are not on the scale of `odds`.
const SLEEP_AFTER_WRITES_PERCENT: u64 = 25;
const STOP_CUT_OFF_NODE_PERCENT: u64 = 40;
const WRITES_DURING_CATCH_UP_PERCENT: u64 = 30;
const WRITES_AFTER_CATCH_UP_PERCENT: u64 = 25;
const FAULT_DURING_RECOVERY_PERCENT: u64 = 15;
const SINGLE_WRITE_PERCENT: u64 = 40;
const EXAMINE_WITHOUT_LEADER_PERCENT: u64 = 25;
const COPIES_BEFORE_AUDIT_PERCENT: u64 = 40;

/// The time within which a node that has reconnected is expected to be brought up to date.
const TRANSFER_WAIT_MS: u64 = 1_500;

impl Episodes<'_, '_> {
    /// Leaves the victim behind, often so far that it needs a snapshot.
    pub(super) fn lag(&mut self) {
        let victim = self.victim;
        self.read(victim, self.rounds.key);
        self.leave_behind(victim);
        self.rounds.serve(Request::Write);
        self.write_series();
        if self.chance(SLEEP_AFTER_WRITES_PERCENT) {
            self.rounds.sleep(&[700, 2_500]);
        }

        // The next transfer then finds the remains of one that was interrupted.
        if self.chance(odds::SOMETIMES) {
            self.rounds.heal();
            self.interrupt_transfer(victim);
            self.leave_behind(victim);
            self.write_series();
        }
        self.catch_up();
    }

    /// Lets a node receive the first part of what it has missed, apart from one message.
    fn interrupt_transfer(&mut self, node: usize) {
        let until = WaitLimit::Time(self.rounds.director.now_ns() + TRANSFER_WAIT_MS * MS);
        let mut turns_left = self.pick(&[2, 3, 4, 6]);

        while let Some(turn) = self.rounds.next_turn(until) {
            let messages = &self.rounds.director.messages;
            let parts = Vec::from_iter(turn.messages.filter(|index| messages[*index].to == node));
            turns_left -= u32::from(!parts.is_empty());

            // Several messages in one turn are likely to be the chunks of a snapshot.
            if turns_left == 0 || parts.len() > 1 {
                let lost = self.pick(&parts);
                self.rounds.hold(lost);
                return self.rounds.run_until_idle();
            }
        }
    }

    fn leave_behind(&mut self, node: usize) {
        let mut others = self.nodes();
        others.retain(|other| *other != node);
        if others.is_empty() {
            return;
        }
        self.rounds.set_group(others);

        // Only this node ever learns of these writes.
        for _ in 0..self.pick(&[0, 0, 1, 3]) {
            self.rounds.send(node, Request::Write);
        }
        self.rounds.run_until_idle();

        let fault = self.pick(&[FaultKind::Pause, FaultKind::Kill]);
        let is_cut_off = self.rounds.scope.allows(FaultKind::Partition);
        if self.rounds.scope.allows(fault)
            && (!is_cut_off || self.chance(STOP_CUT_OFF_NODE_PERCENT))
        {
            self.rounds.director.stop_node(Some((node, fault)));
        }
    }

    /// Reconnects the victim, disturbs its catching up, and examines the result.
    pub(super) fn catch_up(&mut self) {
        let victim = self.victim;
        if self.chance(odds::SELDOM) {
            self.arm_write_fault(victim);
        }
        self.rounds.heal();
        self.take_aim();
        if self.chance(WRITES_DURING_CATCH_UP_PERCENT) {
            self.write(2);
        }
        self.rounds.sleep(&[250, 600, 1_200]);

        // Some state is wrong only in the files, or only in the node's next snapshot.
        if self.chance(WRITES_AFTER_CATCH_UP_PERCENT) {
            self.write_series();
        }
        if self.chance(odds::SOMETIMES) {
            self.rounds.restart(victim);
        }
        self.examine(victim);
    }

    /// Restarts nodes several times, because one recovery may damage what only the next reads.
    pub(super) fn restart_repeatedly(&mut self) {
        // The replicas then differ, so the others cannot make up for every loss.
        if self.chance(odds::SOMETIMES) {
            self.leave_behind(self.victim);
        }
        self.write_series();
        let node = self.pick(&[self.victim, self.rounds.leader()]);
        let restarts_all = self.chance(odds::EVEN);
        self.rounds.heal();

        for _ in 0..self.pick(&[1, 2, 2, 3]) {
            if self.chance(odds::EVEN) {
                let gateway = self.random_node();
                let request = self.pick(&[Request::Write, Request::Read(self.rounds.key)]);
                self.begin_request(gateway, request);
            }
            // The next write may be part of the recovery.
            if self.chance(FAULT_DURING_RECOVERY_PERCENT) {
                self.arm_write_fault(node);
            }
            if restarts_all {
                self.restart_all();
            } else {
                self.rounds.restart(node);
            }
            self.take_aim();
            self.rounds.run_until_idle();

            if self.chance(odds::EVEN) {
                self.read_latest();
                let count = self.pick(&[1, 2, self.write_count]);
                self.write(count);
            }
        }
        self.examine(node);
    }

    /// Kills nodes within their writes, of which a compaction has the most steps.
    pub(super) fn interrupt_writes(&mut self) {
        let node = self.pick(&[self.victim, self.rounds.leader()]);
        for _ in 0..self.pick(&[1, 2, 3]) {
            self.arm_write_fault(node);
        }
        // The next compaction would remove a torn record.
        if self.history == 0 && self.chance(SINGLE_WRITE_PERCENT) {
            self.write(1);
        } else {
            self.write_series();
        }

        if self.chance(odds::EVEN) {
            self.read_latest();
            self.rounds.form_majority(&[self.rounds.leader(), node], node);
            self.write(1);

            // No other member of the next majority can make up for what the node has lost.
            self.rounds.form_majority(&[node], self.rounds.leader());
            self.rounds.restart(node);
            return self.audit(node);
        }
        self.examine(node);
    }

    pub(super) fn restart_all(&mut self) {
        for node in self.nodes() {
            self.rounds.restart(node);
        }
    }

    /// Reads the keys from a node's own state, and tests whether it still detects duplicates.
    fn examine(&mut self, node: usize) {
        self.rounds.run_until_idle();
        if self.chance(EXAMINE_WITHOUT_LEADER_PERCENT) {
            // The leader gets no chance to repair the node.
            self.rounds.form_majority(&[node], self.rounds.leader());
        } else if self.chance(odds::USUALLY) {
            self.read_latest();
            self.promote(node);
        }

        if self.chance(COPIES_BEFORE_AUDIT_PERCENT) {
            self.deliver_copies(Some(node));
        }
        self.audit(node);
    }

    fn arm_write_fault(&mut self, node: usize) {
        interrupt_write(self.rounds.director, self.rounds.scope, node, &mut self.rounds.random);
    }
}
