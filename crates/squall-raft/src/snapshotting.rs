//! Taking and installing snapshots (R §7). The host supplies its state either all at once or
//! incrementally. Once a snapshot is durable, the entries that it covers can be compacted.

use alloc::format;

use squall_node::{DiskError, Position};

use crate::cx::Cx;
use crate::entry::{EntryId, Index};
use crate::log::{self, Log};
use crate::message::{AppendOutcome, Body};
use crate::raft::{Raft, Role};
use crate::rules::Rule;
use crate::snapshot::{self, SnapshotMeta, SnapshotProducer};

/// The progress of a snapshot that is written incrementally.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SnapshotProgress {
    /// No snapshot is being written; the last one was completed or abandoned.
    None,
    /// The previous chunk is not durable yet.
    Waits,
    /// The next chunk can be written.
    Ready,
}

/// Writing snapshots.
impl Raft {
    /// Takes a snapshot of the state after entry `applied`, with the bytes that `fill` supplies.
    /// Once it is durable, the entries that it covers can be compacted. Does nothing while another
    /// snapshot is being written, sent or received.
    pub fn take_snapshot(&mut self, cx: &mut dyn Cx, applied: Index, fill: SnapshotProducer<'_>) {
        if self.begin_snapshot(cx, applied) {
            fill(&mut |bytes: &[u8]| self.extend_snapshot(cx, bytes));
            self.end_snapshot(cx);
        }
    }

    /// Begins a snapshot of the state after entry `applied`. Supply its bytes with
    /// [`Raft::extend_snapshot`], in this step or later ones. Returns `false` if it cannot begin,
    /// for example while another snapshot is being written, sent or received.
    pub fn begin_snapshot(&mut self, cx: &mut dyn Cx, applied: Index) -> bool {
        let is_sending = matches!(&self.role, Role::Leader(leader) if leader.is_sending_snapshot());
        let Some(term) = self.log.term_at(applied) else { return false };
        if let Err(error) = self.snapshots.drop_obsolete_incoming(&mut cx.disk(), self.commit) {
            self.on_disk_error(cx, "a snapshot part", &error);
        }
        if self.snapshots.is_busy() || is_sending || applied <= self.snapshot().last.index {
            return false;
        }
        let members = self.log.members_at(applied).clone();
        let meta = SnapshotMeta { last: EntryId { term, index: applied }, members };
        cx.disk().prepare_compaction(snapshot::FILE_NAME);
        cx.disk().prepare_compaction(log::FILE_NAME);
        let begun = self.snapshots.begin_draft(cx.disk(), meta, self.config.append_bytes);
        self.handle_snapshot_write_result(cx, begun)
    }

    /// Sets disk space aside for the next snapshot, without which the log could never be compacted.
    pub fn set_snapshot_headroom(&self, cx: &mut dyn Cx, bytes: u64) {
        cx.disk().set_headroom(snapshot::FILE_NAME, bytes);
    }

    /// Discards the entries that the snapshot covers, which are kept for lagging members.
    pub fn discard_retained_log(&mut self, cx: &mut dyn Cx) {
        let last = self.snapshot().last.index;
        let compacted = self.log.compact(cx.disk(), last);
        if let Err(error) = compacted.and_then(|()| self.log.drop_base_record(cx.disk(), last)) {
            self.on_disk_error(cx, "the log", &error);
        }
    }

    /// Returns whether a snapshot is being written or received, or is not durable yet.
    #[must_use]
    pub const fn is_storing_snapshot(&self) -> bool {
        self.snapshots.is_busy()
    }

    /// Changes [`Config::catch_up_bytes`](crate::Config::catch_up_bytes) for later snapshots.
    pub const fn set_catch_up_bytes(&mut self, bytes: u64) {
        self.config.catch_up_bytes = bytes;
    }

    /// Returns the progress of the snapshot being written. A snapshot is abandoned if the disk
    /// fills up or the leader sends a newer one.
    #[must_use]
    pub fn snapshot_progress(&self, cx: &dyn Cx) -> SnapshotProgress {
        match self.snapshots.draft_position() {
            None => SnapshotProgress::None,
            Some(written) if written > cx.durable() => SnapshotProgress::Waits,
            Some(_) => SnapshotProgress::Ready,
        }
    }

    /// Appends bytes to the snapshot being written. Does nothing if it was abandoned.
    pub fn extend_snapshot(&mut self, cx: &mut dyn Cx, bytes: &[u8]) {
        let written = self.snapshots.append_to_draft(&mut cx.disk(), bytes);
        self.handle_snapshot_write_result(cx, written);
    }

    /// Finishes the snapshot being written. Once it is durable, the entries that it covers can be
    /// compacted. Returns `false` if it was abandoned.
    pub fn end_snapshot(&mut self, cx: &mut dyn Cx) -> bool {
        if self.snapshots.draft_position().is_none() {
            return false;
        }
        let written = self.snapshots.finish_draft(&mut cx.disk());
        if !self.handle_snapshot_write_result(cx, written) {
            return false;
        }
        if self.is_rule_enabled(Rule::SnapshotFirst) {
            cx.tell_when_durable();
        } else {
            self.on_synced(cx, Position(u64::MAX));
        }
        true
    }

    fn handle_snapshot_write_result(
        &mut self,
        cx: &mut dyn Cx,
        outcome: Result<(), DiskError>,
    ) -> bool {
        match &outcome {
            Ok(()) => {}
            // The disk is full, so keep the log and the previous snapshot.
            Err(DiskError::Full) => {
                self.is_disk_full = true;
                cx.mark("raft: no space for a snapshot");
            }
            Err(error) => self.on_disk_error(cx, "a snapshot", error),
        }
        outcome.is_ok()
    }
}

/// Installing durable snapshots.
impl Raft {
    /// Installs the pending snapshot if it is covered by the durable position.
    pub(crate) fn install_snapshot_if_durable(&mut self, cx: &mut dyn Cx, durable: Position) {
        match self.snapshots.promote_if_durable(&mut cx.disk(), durable) {
            Ok(true) => self.switch_to_snapshot(cx),
            Ok(false) => {}
            Err(error) => self.on_disk_error(cx, "an old snapshot", &error),
        }
    }

    /// Switches to a new snapshot, local or from the leader, and discards the entries it covers.
    fn switch_to_snapshot(&mut self, cx: &mut dyn Cx) {
        let last = self.snapshot().last;
        let has_it = self.log.term_at(last.index) == Some(last.term);
        if has_it && self.is_rule_enabled(Rule::KeepSuffix) {
            // The log contains the snapshot's last entry, so keep the entries after it (R §7).
            let compact_to = if core::mem::take(&mut self.is_disk_full) {
                last.index
            } else {
                self.log.compaction_index(self.config.catch_up, self.config.catch_up_bytes)
            };
            if let Err(error) = self.log.compact(cx.disk(), compact_to.min(last.index)) {
                self.on_disk_error(cx, "the log", &error);
            }
            if self.commit < last.index {
                cx.mark("raft: a snapshot keeps the log entries that follow it");
                self.on_snapshot_installed(cx);
            }
        } else if self.commit < last.index || !self.is_rule_enabled(Rule::SnapshotForward) {
            // The log is too short or has diverged, so the snapshot replaces it.
            self.log = Log::empty_after(self.snapshot());
            if let Err(error) = self.log.reset(&mut cx.disk()) {
                // Continuing would leave memory and disk inconsistent.
                cx.halt(format!("cannot reset the log after installing a snapshot: {error}"));
            }
            self.on_snapshot_installed(cx);
        }
    }

    /// Advances the commit index to the installed snapshot and acknowledges it to the leader.
    fn on_snapshot_installed(&mut self, cx: &mut dyn Cx) {
        if self.snapshot().last.index < self.commit {
            cx.broken("a state never goes back");
        }
        self.commit = self.snapshot().last.index;
        self.needs_restore = true;
        if let Some(leader) = self.leader.filter(|&leader| leader != self.me) {
            let outcome = AppendOutcome::Upto(self.commit);
            self.send_when_durable(cx, leader, Body::AppendReply { outcome, round: 0 });
        }
    }
}
