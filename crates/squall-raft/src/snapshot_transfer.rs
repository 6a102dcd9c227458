//! Sending snapshots to followers that need entries that have been compacted (R §7). Parts are sent
//! one at a time, and each response requests the next part.

use alloc::vec::Vec;

use squall_node::ActorId as NodeId;

use crate::cx::Cx;
use crate::entry::EntryId;
use crate::leader::ReplicationMode;
use crate::message::Body;
use crate::raft::{Raft, Role};

impl Raft {
    /// Handles a follower's request for a snapshot part. If that snapshot has been replaced, sends
    /// the first part of the current one.
    pub(crate) fn on_snapshot_reply(
        &mut self,
        cx: &mut dyn Cx,
        from: NodeId,
        last: EntryId,
        want: u32,
    ) {
        let current = self.snapshots.current().last;
        let Role::Leader(leader) = &mut self.role else { return };
        let Some(follower) = leader.followers.get_mut(&from) else { return };
        follower.record_response(0);
        if let ReplicationMode::Snapshot { want: next, is_answered, tries, .. } = &mut follower.mode
        {
            if last != current {
                cx.mark("raft: a snapshot transfer restarts with a newer snapshot");
            }
            let want = if last == current { want } else { 0 };
            if want > *next {
                *tries = 0;
            }
            (*next, *is_answered) = (want, true);
            self.send_snapshot_part(cx, from);
        }
    }

    /// Sends the next snapshot part that a follower needs.
    pub(crate) fn send_snapshot_part(&mut self, cx: &mut dyn Cx, to: NodeId) {
        let Role::Leader(leader) = &self.role else { return };
        let Some(ReplicationMode::Snapshot { want, .. }) =
            leader.followers.get(&to).map(|it| it.mode)
        else {
            return;
        };
        match self.snapshots.read_part(cx.disk(), want) {
            Ok(Some(part)) => {
                self.send_once_term_durable(cx, to, (self.term, Body::Snapshot(part)));
            }
            // The follower has every part, and will acknowledge the snapshot once it is durable.
            Ok(None) => {}
            Err(error) => self.on_disk_error(cx, "the snapshot", &error),
        }
    }

    /// Resends the current part to each follower that has not responded since the last heartbeat.
    pub(crate) fn resend_snapshot_parts(&mut self, cx: &mut dyn Cx) {
        let Role::Leader(leader) = &mut self.role else { return };
        let mut silent = Vec::new();
        for (&node, follower) in &mut leader.followers {
            if let ReplicationMode::Snapshot { is_answered, tries, .. } = &mut follower.mode {
                *tries = tries.saturating_add(1);
                if !core::mem::take(is_answered) {
                    silent.push(node);
                }
            }
        }
        silent.into_iter().for_each(|node| self.send_snapshot_part(cx, node));
    }
}
