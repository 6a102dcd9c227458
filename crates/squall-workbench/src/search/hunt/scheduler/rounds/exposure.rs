//! The moves that make damage to one replica visible to clients.
//!
//! Such damage stays hidden while the node's memory or another node serves the reads, and the next
//! write of the key repairs it.

use super::{FIRST_KEY, Request, Rounds};
use crate::search::hunt::odds;
use squall_world::faults::FaultKind;

/// A key that no other request of a branch has.
const SPARE_KEY: u64 = FIRST_KEY - 1;

impl Rounds<'_, '_> {
    /// Restarts a node, puts it in charge, and reads the latest key through every node.
    pub(super) fn expose(&mut self, suspect: usize) {
        // Further faults would only get in the way.
        self.mutations_left = 0;
        self.lossiness = 0;
        self.new_keys = 0;
        self.run_until_idle();
        self.key = self.latest_key();

        if self.chance(odds::EVEN) {
            self.restart(suspect);
            self.run_until_idle();
        }
        // The node may serve reads from its own state.
        self.send(suspect, Request::Read(self.key));
        self.run_until_idle();

        self.promote(suspect, SPARE_KEY);
        self.heal();
        let mut nodes = Vec::from_iter(0..self.director.cluster_size());
        // One read may repair what the next would have shown.
        self.random.shuffle(&mut nodes);
        for node in nodes {
            self.send(node, Request::Read(self.key));
            self.run_until_idle();
        }
    }

    /// Makes a node the only member of a majority that has the latest write, so that most
    /// protocols must elect it or copy its state. That write has `spare_key`, so it hides nothing.
    pub(super) fn promote(&mut self, node: usize, spare_key: u64) {
        let leader = self.leader();
        if leader == node || !self.scope.allows(FaultKind::Partition) {
            return;
        }

        self.form_majority(&[leader, node], leader);
        let key = std::mem::replace(&mut self.key, spare_key);
        self.serve(Request::Write);
        self.key = key;

        self.form_majority(&[node], leader);
        // The write then survives only in this node's files.
        if self.chance(odds::SOMETIMES) {
            self.restart(node);
        }
        self.focus = node;
        self.serve(Request::Read(key));
    }
}
