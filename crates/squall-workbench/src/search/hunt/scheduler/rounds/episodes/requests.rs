//! The writes with which episodes build up state, and the reads that look for damage.

use super::super::{FIRST_KEY, MS, Request};
use super::Episodes;
use crate::search::hunt::director::WaitLimit;
use crate::search::hunt::odds;

/// An audit reads the latest keys, and random others up to the maximum.
const AUDIT_LATEST_KEYS: usize = 4;
const AUDIT_KEYS_MAX: usize = 24;
/// The time for which a read through one particular node is awaited.
const READ_WAIT_MS: u64 = 1_500;

impl Episodes<'_, '_> {
    /// Sends the run's long series of writes if that is still due, and otherwise a usual one.
    pub(super) fn write_series(&mut self) {
        let history = std::mem::take(&mut self.history);
        let count = self.write_count.div_ceil(2) + self.rounds.random.below(self.write_count + 1);
        let inputs = self.rounds.director.inputs_count;
        self.write(count.max(history));

        if history > 0 {
            self.inputs_max += self.rounds.director.inputs_count - inputs;
        }
    }

    /// Sends writes to the connected nodes. Gives up if they serve none.
    pub(super) fn write(&mut self, count: u64) {
        // Only about half of a workload's own requests are writes.
        let mut left = if self.rounds.load.is_keyed { count } else { 2 * count };
        // Concurrent writes fill batches and open sessions. Writes through one node fill its own
        // session or log.
        let width = self.pick(&[1, 1, 1, 1, 3, 10]).min(3 * self.key_count);
        let mut gateway = self.connected_node();
        let changes_gateway = self.pick(&[0, 0, 100]);
        // Periodic work, such as gossip, then sees the series in several parts.
        let pauses = self.pick(&[0, 0, 4]);

        while left > 0 && !self.is_cut_short() {
            if !self.rounds.group.contains(&gateway) || self.chance(changes_gateway) {
                gateway = self.connected_node();
            }
            self.rounds.load.is_served = false;
            for _ in 0..width.min(left) {
                self.choose_key();
                self.rounds.send(gateway, Request::Write);
            }
            left = left.saturating_sub(width);
            self.rounds.run_until_idle();

            if !self.rounds.load.is_served {
                if !self.rounds.serve(Request::Write) {
                    return;
                }
                gateway = self.rounds.focus;
            }
            if self.rounds.random.below(count + pauses) < pauses {
                self.rounds.sleep(&[60, 300]);
            }
        }
    }

    /// Draws the key of the next write. High keys are rare, so their values survive for long.
    pub(super) fn choose_key(&mut self) {
        let highest = self.rounds.random.below(self.key_count);
        self.rounds.key = FIRST_KEY + self.rounds.random.below(highest + 1);
    }

    /// Reads the written keys, through `node` as far as it serves them.
    pub(super) fn audit(&mut self, mut node: usize) {
        let mut keys = self.rounds.load.written_keys();
        keys.retain(|key| *key != self.rounds.key);
        keys.push(self.rounds.key);
        keys.reverse();
        if let Some(older) = keys.get_mut(AUDIT_LATEST_KEYS..) {
            self.rounds.random.shuffle(older);
        }

        for key in keys.into_iter().take(AUDIT_KEYS_MAX) {
            if !self.read(node, key) {
                if !self.rounds.serve(Request::Read(key)) {
                    return;
                }
                node = self.rounds.focus;
            }
        }
    }

    /// Reads the key of the latest write through any connected node. Returns whether one served it.
    pub(super) fn read_latest(&mut self) -> bool {
        self.rounds.serve(Request::Read(self.rounds.key))
    }

    /// Reads the key of the latest write through each node, which also fills their caches.
    pub(super) fn read_everywhere(&mut self) {
        let mut nodes = self.nodes();
        // One read may repair what the next would have shown.
        self.rounds.random.shuffle(&mut nodes);
        for node in nodes {
            self.read(node, self.rounds.key);
        }
    }

    /// Reads a key through a node. Returns whether that succeeded at once.
    pub(super) fn read(&mut self, node: usize, key: u64) -> bool {
        self.rounds.load.is_served = false;
        self.rounds.send(node, Request::Read(key));
        self.rounds.run_until_idle();
        self.rounds.load.is_served
    }

    /// Reads the key of the latest write through a node, and waits for the result.
    pub(super) fn await_read(&mut self, node: usize) {
        self.read(node, self.rounds.key);
        let until = WaitLimit::Time(self.rounds.director.now_ns() + READ_WAIT_MS * MS);
        while !self.rounds.load.is_served && self.rounds.next_turn(until).is_some() {}
    }

    /// Sends a request whose result shows whether an unacknowledged write has taken effect. A
    /// comparison that fails may take a shortcut that a read does not.
    pub(super) fn observe(&mut self, node: usize) {
        let compares = self.rounds.load.has_cas && self.chance(odds::EVEN);
        let rounds = &mut self.rounds;
        match rounds.load.written.iter().rfind(|(key, _)| *key == rounds.key).copied() {
            Some((key, old)) if compares => {
                let args = vec![key, old, rounds.load.requests + 1];
                rounds.load.send(rounds.director, node, "cas", args);
            }
            _ => rounds.send(node, Request::Read(rounds.key)),
        }
    }

    /// Sends a request, and returns after some of the turns that it causes. Returns the node that
    /// took the last one.
    pub(super) fn begin_request(&mut self, mut node: usize, request: Request) -> usize {
        self.rounds.send(node, request);
        let until = self.rounds.director.idle_wait_limit();

        let turns = match request {
            _ if !self.rounds.load.is_keyed => self.write_turns.max(self.read_turns),
            Request::Write => self.write_turns,
            Request::Read(_) => self.read_turns,
        };
        // The last turn leaves nothing to interrupt. Not every request is like the measured one.
        let usual = turns.saturating_sub(1).max(2);
        let turns_max = self.pick(&[usual, usual, usual, 2 * self.rounds.group.len() as u64]);
        for _ in 0..=self.rounds.random.below(turns_max) {
            node = self.rounds.next_turn(until).map_or(node, |turn| turn.node);
        }
        node
    }

    /// Returns the number of turns that a request through a follower takes.
    pub(super) fn count_turns(&mut self, request: Request) -> u64 {
        let follower = (self.rounds.leader() + 1) % self.rounds.director.cluster_size();
        self.rounds.send(follower, request);
        let until = self.rounds.director.idle_wait_limit();
        std::iter::from_fn(|| self.rounds.next_turn(until)).count() as u64
    }

    pub(super) fn connected_node(&mut self) -> usize {
        self.pick(&self.rounds.group.clone())
    }
}
