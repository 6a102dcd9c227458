//! Collects the state's announcements entry by entry, for a host that delivers them itself.

use alloc::vec::Vec;

use squall_raft::Index;

use super::Group;
use crate::service::Service;
use crate::state::State;

/// The notification about one entry.
#[derive(Clone, Debug)]
pub(crate) struct Announcement<M> {
    pub(crate) entry: AnnouncedEntry,
    /// Whether this member was the leader when it applied the entry.
    pub(crate) is_leader: bool,
    pub(crate) message: M,
}

/// The position of an announcement among those of its group.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AnnouncedEntry {
    /// The last earlier entry that may have had an announcement, or zero if none is known.
    pub(crate) previous: Index,
    pub(crate) index: Index,
}

/// The announcements that the host has yet to take.
#[derive(Clone, Debug)]
pub(super) struct AnnouncementBuffer<M> {
    pub(super) announcements: Vec<Announcement<M>>,
    pub(super) previous: Index,
}

impl<M> AnnouncementBuffer<M> {
    pub(super) const fn new() -> Self {
        Self { announcements: Vec::new(), previous: Index::ZERO }
    }
}

impl<S: Service> Group<S> {
    /// Buffers the announcement of the entry that was just applied, unless an earlier incarnation
    /// may have delivered it.
    pub(super) fn buffer_announcement(&mut self, index: Index) {
        let Some(buffer) = &mut self.announcements else { return };
        let Some(news) = self.state.state.announcement() else { return };

        let previous = core::mem::replace(&mut buffer.previous, index);
        if index > self.replay_end {
            buffer.announcements.push(Announcement {
                entry: AnnouncedEntry { previous, index },
                is_leader: self.raft.is_leader(),
                message: S::answer(news),
            });
        }
    }
}
