//! The former names of public methods, which released programs still use.

use alloc::vec::Vec;

use squall_node::{ActorId, Bytes, Disk, DiskError, Instant, QuorumRequirement};

use crate::archive::Importer;
use crate::{
    Config, Cx, DiskSpaceStatus, Entry, Index, Members, Raft, RejectReason, SnapshotProducer,
    SnapshotProgress, Term,
};

#[doc(hidden)]
impl Importer {
    #[deprecated = "use `append_state`"]
    pub fn state(&mut self, disk: &mut dyn Disk, bytes: &[u8]) -> Result<(), DiskError> {
        self.append_state(disk, bytes)
    }

    #[deprecated = "use `append_entry`"]
    pub fn entry(
        &mut self,
        disk: &mut dyn Disk,
        term: Term,
        command: Option<&[u8]>,
    ) -> Result<(), DiskError> {
        self.append_entry(disk, term, command)
    }
}

#[doc(hidden)]
impl Raft {
    #[deprecated = "use `transfer_leadership`"]
    pub fn transfer(
        &mut self,
        cx: &mut dyn Cx,
        transfer_target: Option<ActorId>,
    ) -> Result<(), RejectReason> {
        self.transfer_leadership(cx, transfer_target)
    }

    #[deprecated = "use `take_snapshot`"]
    pub fn keep_snapshot(&mut self, cx: &mut dyn Cx, applied: Index, fill: SnapshotProducer<'_>) {
        self.take_snapshot(cx, applied, fill);
    }

    #[deprecated = "use `snapshot_progress`"]
    pub fn draft(&self, cx: &dyn Cx) -> SnapshotProgress {
        self.snapshot_progress(cx)
    }

    #[deprecated = "use `broadcast_commit`"]
    pub fn tell_commit(&mut self, cx: &mut dyn Cx) {
        self.broadcast_commit(cx);
    }

    #[deprecated = "use `free_space`"]
    pub fn room(&self) -> DiskSpaceStatus {
        self.free_space()
    }

    #[deprecated = "use `is_transferring_leadership`"]
    pub fn is_handing_over(&self) -> bool {
        self.is_transferring_leadership()
    }

    #[deprecated = "use `last_leader_contact`"]
    pub const fn heard(&self) -> Instant {
        self.last_leader_contact()
    }

    #[deprecated = "use `commit_index`"]
    pub const fn commit(&self) -> Index {
        self.commit_index()
    }

    #[deprecated = "use `follower_lags`"]
    pub fn lags(&self) -> Vec<(ActorId, u64)> {
        self.follower_lags()
    }

    #[deprecated = "use `set_applied`"]
    pub fn applied(&mut self, upto: Index) {
        self.set_applied(upto);
    }

    #[deprecated = "use `take_confirmed_reads`"]
    pub fn take_confirmed(&mut self) -> Vec<(u64, Index)> {
        self.take_confirmed_reads()
    }

    #[deprecated = "use `take_needs_restore`"]
    pub fn take_replaced(&mut self) -> bool {
        self.take_needs_restore()
    }

    #[deprecated = "use `read_snapshot_chunk`"]
    pub fn snapshot_piece(&self, cx: &mut dyn Cx, n: u32) -> Result<Option<Bytes>, DiskError> {
        self.read_snapshot_chunk(cx, n)
    }

    #[deprecated = "use `stable_members`"]
    pub fn settled_members(&self) -> Option<(Index, &Members)> {
        self.stable_members()
    }

    #[deprecated = "use `single_node_read_index`"]
    pub fn read_alone(&self) -> Option<Index> {
        self.single_node_read_index()
    }

    #[deprecated = "use `is_committed_on`"]
    pub fn has(&self, node: ActorId, index: Index) -> bool {
        self.is_committed_on(node, index)
    }
}

#[doc(hidden)]
impl Config {
    #[deprecated = "use `standard`"]
    pub const fn usual() -> Self {
        Self::standard()
    }
}

#[doc(hidden)]
impl Index {
    #[deprecated = "use `prev`"]
    pub const fn before(self) -> Self {
        self.prev()
    }
}

#[doc(hidden)]
impl Entry {
    #[deprecated = "use `assert_state_machine_safety`"]
    pub fn claim_applied(&self, cx: &mut dyn Cx) {
        self.assert_state_machine_safety(cx);
    }
}

#[doc(hidden)]
impl Members {
    #[deprecated = "use `from_voters`"]
    pub fn voting(voters: &[ActorId]) -> Self {
        Self::from_voters(voters)
    }

    #[deprecated = "use `all_nodes`"]
    pub fn everybody(&self) -> Vec<ActorId> {
        self.all_nodes()
    }

    #[deprecated = "use `quorum`"]
    pub fn need(&self) -> QuorumRequirement {
        self.quorum()
    }
}

#[doc(hidden)]
impl crate::Rule {
    #[deprecated = "use `is_enabled`"]
    pub fn holds(self, without: Option<Self>) -> bool {
        self.is_enabled(without)
    }
}
