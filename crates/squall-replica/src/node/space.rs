//! What a leader does when disks are full: its own, or those of too many others.

use alloc::vec::Vec;

use squall_node::{Ctx, Duration, Refusal};
use squall_raft::{Index, Room};

use super::{Group, Replicated};
use crate::service::{Service, Urgency};

/// While the disk is full, so often it is tried to make space; and a leader that cannot for twice
/// as long hands over to somebody who may have some.
pub(super) const RELIEF_EVERY: Duration = Duration::from_secs(1);
/// The longest command that is tried when most members have only a reserve left.
const SHORT_BYTES: usize = 4 << 10;

pub(super) const OWN_DISK: &str = "the disk of the leader is full";
const OTHER_DISKS: &str = "the disks of too many members are full";

/// Whether a request was refused, or given up, because disks are full.
#[must_use]
pub fn is_disk_full(refusal: &Refusal) -> bool {
    [OWN_DISK, OTHER_DISKS].iter().any(|reason| refusal.text.ends_with(reason))
}

impl<S: Service> Group<S> {
    /// Whether this member leads, and its own disk or a majority's is nearly full.
    pub(super) fn is_short_of_space(&self) -> bool {
        self.raft.is_leader() && (self.raft.is_full() || self.raft.room() != Room::Enough)
    }

    /// Why a command of this size must not be tried. The last space is for what makes some: one
    /// command now and then is tried all the same, as it may remove something.
    /// But none is tried that most members could not store: nobody could say what becomes of it.
    pub(super) fn lacks_space(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        bytes: usize,
        request: &S::Message,
    ) -> Option<&'static str> {
        if !self.raft.is_leader() {
            return None;
        }
        let room = self.raft.room();
        let is_helpful = S::may_free_space(request) && bytes <= SHORT_BYTES;
        if room == Room::None || room == Room::Reserve && !is_helpful {
            ctx.reached("replica: a command is refused as most disks are full");
            if room == Room::None && self.raft.commit() < self.raft.status().last.index {
                // What they cannot store keeps from them even what would make space. Another leader
                // has none of it.
                self.has_no_space(ctx);
            }
            return Some(OTHER_DISKS);
        }
        let is_scarce = room == Room::Reserve || self.raft.is_full();
        match S::urgency(request) {
            Urgency::Urgent => return None,
            Urgency::Deferrable if is_scarce => {
                self.probe_space(ctx);
                return Some(if self.raft.is_full() { OWN_DISK } else { OTHER_DISKS });
            }
            Urgency::Deferrable | Urgency::Normal => {}
        }
        if !is_scarce || ctx.now().since(self.tried) >= RELIEF_EVERY {
            self.tried = if is_scarce { ctx.now() } else { self.tried };
            return None;
        }
        if !self.raft.is_full() {
            return Some(OTHER_DISKS);
        }
        self.has_no_space(ctx);
        Some(OWN_DISK)
    }

    /// Occasionally writes a tick, since only a write shows that there is space again.
    pub(super) fn probe_space(&mut self, ctx: &mut Ctx<'_, Replicated<S>>) {
        if self.raft.room() != Room::None && ctx.now().since(self.probed) >= RELIEF_EVERY {
            self.probed = ctx.now();
            if self.tick(ctx, self.time_ms(ctx.now())).is_none() {
                self.has_no_space(ctx);
            }
        }
    }

    /// A leader without space hands over, if a snapshot has not made some.
    pub(super) fn has_no_space(&mut self, ctx: &mut Ctx<'_, Replicated<S>>) {
        let since = *self.full_since.get_or_insert(ctx.now());
        if ctx.now().since(since) >= RELIEF_EVERY.times(2) {
            ctx.reached("replica: a leader without space hands over");
            self.full_since = None;
            // If nobody else can lead, it goes on.
            self.raft.transfer(ctx, None).ok();
        }
    }

    /// Most members cannot store what was taken before that was known. It waits in the log of this
    /// one, and takes effect if they have space before another member leads.
    pub(super) fn give_up_for_space(&mut self, ctx: &mut Ctx<'_, Replicated<S>>) {
        if self.writes.is_empty() || self.raft.room() != Room::None {
            return;
        }
        let Some(last) = self.give_up_writes(ctx, RELIEF_EVERY, OTHER_DISKS) else { return };
        // Reads behind such a command would wait for it in vain. Asked again, they do not.
        let behind = self.reads.iter().filter(|(_, it)| Index::ZERO < it.after && it.after <= last);
        let behind: Vec<u64> = behind.map(|(&number, _)| number).collect();
        behind.into_iter().for_each(|number| self.read_later(number));
    }
}
