//! The episodes in which messages arrive after their recipients have moved on.

use super::super::super::late::LatePolicy;
use super::super::{MS, Request};
use super::Episodes;
use crate::search::hunt::director::WaitLimit;
use crate::search::hunt::odds;

// The probabilities that are not on the scale of `odds`.
const WRITES_WHILE_HELD_PERCENT: u64 = 25;
const REQUEST_BEFORE_RELEASE_PERCENT: u64 = 40;
const IDLE_BEFORE_REPEAT_PERCENT: u64 = 40;
const RESTART_BEFORE_REPEAT_PERCENT: u64 = 30;

/// Idle periods that outlast the usual lifetimes of sessions, tombstones and cached results.
const IDLE_MS: &[u64] = &[3_500, 6_000, 12_000, 35_000, 65_000, 130_000];
/// An idle period ends early after this many inputs, such as heartbeats.
const IDLE_INPUTS_MAX: u64 = 1_500;

impl Episodes<'_, '_> {
    /// Holds one message of a request until later writes have outdated it.
    pub(super) fn delay_message(&mut self) {
        let request = self.pick(&[Request::Write, Request::Read(self.rounds.key)]);
        // A read that hits a cache sends no message.
        self.rounds.serve(Request::Write);
        let gateway = self.random_node();
        self.begin_request(gateway, request);

        let sent = self.rounds.in_flight(|from, to| from != to);
        let Some(&index) = self.rounds.random.pick(&sent) else { return };
        let recipient = self.rounds.director.messages[index].to;
        let all = self.rounds.in_flight(|_, to| to == recipient);
        for index in if self.chance(odds::EVEN) { all } else { vec![index] } {
            self.rounds.hold(index);
        }
        self.rounds.run_until_idle();

        self.rounds.serve(Request::Write);
        if self.chance(WRITES_WHILE_HELD_PERCENT) {
            self.write_series();
        }
        if self.chance(odds::OFTEN) {
            self.rounds.sleep(&[250, 600, 1_300, 2_500]);
        }
        // The new incarnation may reuse the identifiers of its requests.
        if self.chance(odds::SELDOM) {
            self.rounds.restart(recipient);
            self.rounds.run_until_idle();
        }
        if self.chance(REQUEST_BEFORE_RELEASE_PERCENT) {
            self.begin_request(gateway, request);
        }
        self.release_held_messages();
    }

    /// Delivers the held messages, and reads through their recipients.
    pub(super) fn release_held_messages(&mut self) {
        let held = std::mem::take(&mut self.rounds.held);
        for index in &held {
            self.rounds.release(*index);
        }
        self.rounds.run_until_idle();

        for node in self.nodes() {
            if held.iter().any(|index| self.rounds.director.messages[*index].to == node) {
                self.read(node, self.rounds.key);
            }
        }
    }

    /// Repeats old messages after many writes, a long time or a restart.
    pub(super) fn repeat_old_messages(&mut self) {
        self.write_series();
        if self.chance(IDLE_BEFORE_REPEAT_PERCENT) {
            self.idle();
            // Some programs discard expired records only when they add one.
            self.write(1);
        }
        if self.chance(RESTART_BEFORE_REPEAT_PERCENT) {
            self.restart_all();
            self.read_latest();
        }

        // A newer message might repair what an older one breaks, so reads follow each group.
        for _ in 0..self.pick(&[2, 4]) {
            let node = self.deliver_copies(None);
            self.read(node, self.rounds.key);
        }
        self.audit(self.victim);
    }

    /// Delivers some old messages, to `node` if that is given. Returns the last recipient.
    pub(super) fn deliver_copies(&mut self, node: Option<usize>) -> usize {
        let late = LatePolicy::new(self.rounds.scope, 100);
        let mut last = self.victim;
        for _ in 0..self.pick(&[2, 5, 10]) {
            let recipient = late.deliver_rare(self.rounds.director, node, &mut self.rounds.random);
            last = recipient.unwrap_or(last);
        }
        self.rounds.run_until_idle();
        last
    }

    fn idle(&mut self) {
        let until = WaitLimit::Time(self.rounds.director.now_ns() + self.pick(IDLE_MS) * MS);
        let inputs_max = self.rounds.director.inputs_count + IDLE_INPUTS_MAX;
        while self.rounds.director.inputs_count < inputs_max
            && self.rounds.next_turn(until).is_some()
        {}
    }

    /// Sends overlapping requests for one key through all nodes, while broadcasts lose messages.
    pub(super) fn contend(&mut self) {
        self.rounds.lossiness = self.pick(&[0, 40, 80]);
        self.take_aim();
        for _ in 0..self.pick(&[4, 8]) {
            let node = self.random_node();
            self.begin_request(node, Request::Write);
            let node = self.random_node();
            self.observe(node);
        }
        self.rounds.sleep(&[20, 500]);
        self.rounds.lossiness = 0;
        self.read_everywhere();
    }
}
