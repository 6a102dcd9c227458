//! Tracks whether a member is still loading its state.
//!
//! Raft accepts entries while a snapshot is read and the log is replayed, so such a member has no
//! lag. But it cannot serve a request, and must neither count as ready nor become the leader.

use super::{Group, Replicated};
use crate::service::Service;

impl<S: Service> Replicated<S> {
    pub(crate) fn is_loading(&self) -> bool {
        self.group.as_ref().is_none_or(|group| group.is_loading)
    }
}

impl<S: Service> Group<S> {
    pub(super) fn update_loading_state(&mut self) {
        if self.snapshots.is_restoring() {
            self.is_loading = true;
        } else if self.is_loading && !self.has_data_to_load() {
            // While disks are full, the end of the log may stay uncommitted.
            let is_stuck = self.disk.is_nearly_full && self.raft.leader().is_some();
            self.is_loading = self.applied < self.replay_end && !is_stuck;
        }
    }

    /// Returns whether loading can continue without a leader.
    pub(super) fn has_data_to_load(&self) -> bool {
        self.is_loading && self.applied < self.raft.commit_index()
    }
}
