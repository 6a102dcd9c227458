//! The handling of full disks: a member's own, and on the leader also those of its followers.
//!
//! Only a snapshot frees space, and it needs space itself. A member therefore sets aside enough for
//! the next one, and its disk counts as nearly full once little else is left. From then on, only
//! commands that add no data are accepted.

use alloc::vec::Vec;

use squall_node::{Ctx, Duration, Refusal};
use squall_raft::{DiskSpaceStatus, Index};

use super::{Group, Replicated};
use crate::service::{Priority, Service};
use crate::state::State;

/// Interval between attempts to free space on a full disk. A leader that fails for twice as long
/// transfers leadership.
pub(super) const RECLAIM_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum size of a command that is attempted when only reserve space is left.
const SMALL_COMMAND_BYTES: usize = 64 << 10;
/// The space that is set aside is a multiple of this, so that it rarely changes.
const HEADROOM_STEP_BYTES: u64 = 64 << 10;

/// A member's own disk, as of the last step.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct DiskSpace {
    /// The space that is set aside for the next snapshot.
    pub(super) headroom: u64,
    pub(super) is_nearly_full: bool,
}

pub(super) const LEADER_DISK_FULL: &str = "the leader's disk is full";
const MAJORITY_DISKS_FULL: &str = "the disks of too many members are full";

/// Returns whether a request was refused or abandoned because of full disks.
#[must_use]
pub fn is_disk_full(refusal: &Refusal) -> bool {
    [LEADER_DISK_FULL, MAJORITY_DISKS_FULL].iter().any(|reason| refusal.text.ends_with(reason))
}

impl<S: Service> Group<S> {
    /// Sets aside the space that the next snapshot still needs, and checks what is left.
    pub(super) fn update_disk_space(&mut self, ctx: &mut Ctx<'_, Replicated<S>>) {
        let size = (self.state.state.snapshot_bytes() + self.state.snapshot_bytes()) as u64;
        let written = match self.snapshots.written_bytes() {
            None if self.raft.is_storing_snapshot() => size,
            written => written.unwrap_or(0),
        };
        let headroom = size.saturating_sub(written).next_multiple_of(HEADROOM_STEP_BYTES);
        if headroom != self.disk.headroom {
            self.raft.set_snapshot_headroom(ctx, headroom);
        }
        self.disk = DiskSpace { headroom, is_nearly_full: ctx.disk().is_nearly_full() };
    }

    /// Returns whether this member's disk is nearly full, or a write to it has failed.
    pub(super) const fn is_own_disk_full(&self) -> bool {
        self.disk.is_nearly_full || self.raft.is_full()
    }

    /// Returns whether this member leads, and its own disk or those of a majority are nearly full.
    pub(super) fn is_low_on_space(&self) -> bool {
        self.raft.is_leader()
            && (self.is_own_disk_full() || self.raft.free_space() != DiskSpaceStatus::Enough)
    }

    /// Returns the reason to refuse a command of this size, if any.
    ///
    /// A command that a majority cannot store is never attempted, because its outcome would be
    /// unknown.
    pub(super) fn space_refusal_reason(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        bytes: usize,
        (may_free, urgency): (bool, Priority),
    ) -> Option<&'static str> {
        if !self.raft.is_leader() {
            return None;
        }
        let room = self.raft.free_space();
        let is_helpful = may_free && bytes <= SMALL_COMMAND_BYTES;
        if room == DiskSpaceStatus::None || room == DiskSpaceStatus::Reserve && !is_helpful {
            ctx.reached("replica: a command is rejected because most disks are full");
            if room == DiskSpaceStatus::None
                && self.raft.commit_index() < self.raft.status().last.index
            {
                // Entries that the followers cannot store block even the commands that would free
                // space. A new leader would not have those entries.
                self.on_disk_full(ctx);
            }
            return Some(MAJORITY_DISKS_FULL);
        }
        let is_own_full = self.is_own_disk_full();
        match urgency {
            _ if room == DiskSpaceStatus::Enough && !is_own_full => return None,
            Priority::Urgent => return None,
            Priority::Normal if is_helpful => return None,
            Priority::Deferrable if !self.disk.is_nearly_full => {
                self.probe_disk_space(ctx);
                return Some(if is_own_full { LEADER_DISK_FULL } else { MAJORITY_DISKS_FULL });
            }
            Priority::Deferrable | Priority::Normal => {}
        }
        // A disk that reports no shortage shows only by a successful write that it has space again.
        if !self.disk.is_nearly_full
            && ctx.now().since(self.last_full_disk_attempt) >= RECLAIM_INTERVAL
        {
            self.last_full_disk_attempt = ctx.now();
            return None;
        }
        self.on_disk_full(ctx);
        Some(LEADER_DISK_FULL)
    }

    /// Occasionally writes a tick, since only a write shows that there is space again.
    pub(super) fn probe_disk_space(&mut self, ctx: &mut Ctx<'_, Replicated<S>>) {
        if self.raft.free_space() != DiskSpaceStatus::None
            && !self.disk.is_nearly_full
            && ctx.now().since(self.last_space_probe) >= RECLAIM_INTERVAL
        {
            self.last_space_probe = ctx.now();
            if self.propose_tick(ctx).is_none() {
                self.on_disk_full(ctx);
            }
        }
    }

    /// Records a failure for lack of space, and transfers leadership if snapshots have not freed
    /// any in time.
    pub(super) fn on_disk_full(&mut self, ctx: &mut Ctx<'_, Replicated<S>>) {
        let since = *self.full_since.get_or_insert(ctx.now());
        if ctx.now().since(since) >= RECLAIM_INTERVAL.saturating_mul(2) {
            ctx.reached("replica: a leader with a full disk transfers leadership");
            self.full_since = None;
            // If no other member can lead, this one continues.
            self.raft.transfer_leadership(ctx, None).ok();
        }
    }

    /// Abandons the commands that were accepted before a majority ran out of space. They stay in
    /// this leader's log, and take effect if space is freed before the next leader change.
    pub(super) fn abandon_writes_on_full_disk(&mut self, ctx: &mut Ctx<'_, Replicated<S>>) {
        if self.writes.is_empty() || self.raft.free_space() != DiskSpaceStatus::None {
            return;
        }
        let Some(last) = self.expire_writes(ctx, RECLAIM_INTERVAL, MAJORITY_DISKS_FULL) else {
            return;
        };
        // Requeue the reads behind these commands, so that they stop waiting for them.
        let behind =
            self.reads.iter().filter(|(_, it)| Index::ZERO < it.min_index && it.min_index <= last);
        let behind: Vec<u64> = behind.map(|(&number, _)| number).collect();
        behind.into_iter().for_each(|number| self.queue_read(number));
    }
}
