//! The first entry of a restored group, which carries its leader's wall clock; see
//! [`State::on_backup_restored`](crate::State::on_backup_restored).
//!
//! A member whose last command is the end of a backup proposes that entry as soon as it leads. Any
//! other leader already has it, so it precedes all requests. A second copy does no harm.

use squall_node::Ctx;
use squall_raft::{EntryId, Index, Raft};

use super::{Group, Replicated};
use crate::record::{Event, IdPolicy, restore_marker_entry};
use crate::service::Service;

/// The feature level at which members can read [`IdPolicy::Skip`].
const SKIP_IDS_LEVEL: u32 = 5;

/// A restore that no later command has followed yet.
#[derive(Clone, Copy, Debug)]
pub(super) struct PendingRestore {
    /// The entry that ends the backup.
    pub(super) end: Index,
    /// The entry that this member has proposed.
    proposed: Option<EntryId>,
}

impl PendingRestore {
    /// Returns the restore with which a newly opened log ends, if any.
    pub(super) fn from_log(raft: &mut Raft) -> Option<Self> {
        let last = raft.take_last_loaded_command()?;
        (last.data[..] == restore_marker_entry())
            .then_some(Self { end: last.id.index, proposed: None })
    }

    /// Returns the entry that reads must wait for.
    pub(super) fn read_index(self) -> Index {
        self.proposed.map_or(Index::ZERO, |entry| entry.index)
    }
}

impl<S: Service> Group<S> {
    /// Returns whether this member has proposed the entry in the current term, or needs none.
    pub(super) fn is_resume_proposed(&self) -> bool {
        let is_current = |entry: EntryId| entry.term == self.raft.status().term;
        self.restored.is_none_or(|restore| restore.proposed.is_some_and(is_current))
    }

    /// Proposes the entry if this member leads and has yet to. Returns `false` if that fails, in
    /// which case no request may be served.
    pub(super) fn propose_resume(&mut self, ctx: &mut Ctx<'_, Replicated<S>>) -> bool {
        let Some(restore) = self.restored else { return true };
        if self.is_resume_proposed() || !self.raft.is_leader() {
            return true;
        }
        let ids =
            if ctx.cluster().level < SKIP_IDS_LEVEL { IdPolicy::Continue } else { IdPolicy::Skip };
        let proposed = self.propose_event(ctx, &Event::Resumed(ctx.wall() / 1_000, ids)).ok();
        self.restored = Some(PendingRestore { proposed, ..restore });
        proposed.is_some()
    }
}
