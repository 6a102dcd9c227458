//! Taking and installing snapshots (R §7). The host supplies its state either all at once or
//! incrementally. Once a snapshot is durable, the entries that it covers can be compacted.

use alloc::format;

use squall_node::{DiskError, Position};

use crate::cx::Cx;
use crate::entry::{EntryId, Index};
use crate::log::Log;
use crate::message::{Appended, Body};
use crate::raft::{Raft, Role};
use crate::rules::Rule;
use crate::snapshot::{Fill, Meta};

/// The progress of a snapshot that is written incrementally.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Draft {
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
    pub fn keep_snapshot(&mut self, cx: &mut dyn Cx, applied: Index, fill: Fill<'_>) {
        if self.begin_snapshot(cx, applied) {
            fill(&mut |bytes: &[u8]| self.extend_snapshot(cx, bytes));
            self.end_snapshot(cx);
        }
    }

    /// Begins a snapshot of the state after entry `applied`. Supply its bytes with
    /// [`Raft::extend_snapshot`], in this step or later ones. Returns `false` if it cannot begin,
    /// for example while another snapshot is being written, sent or received.
    pub fn begin_snapshot(&mut self, cx: &mut dyn Cx, applied: Index) -> bool {
        let is_sending = matches!(&self.role, Role::Leader(leader) if leader.is_sending());
        let Some(term) = self.log.term_at(applied) else { return false };
        if let Err(error) = self.snapshots.forget_incoming(&mut cx.disk(), self.commit) {
            self.failed(cx, "a snapshot part", &error);
        }
        if self.snapshots.is_busy() || is_sending || applied <= self.snapshot().last.index {
            return false;
        }
        let members = self.log.members_at(applied).clone();
        let meta = Meta { last: EntryId { term, index: applied }, members };
        let begun = self.snapshots.begin(cx.disk(), meta, self.config.append_bytes);
        self.drafted(cx, begun)
    }

    /// Changes [`Config::catch_up_bytes`](crate::Config::catch_up_bytes) for later snapshots.
    pub const fn set_catch_up_bytes(&mut self, bytes: u64) {
        self.config.catch_up_bytes = bytes;
    }

    /// Returns the progress of the snapshot being written. A snapshot is abandoned if the disk
    /// fills up or the leader sends a newer one.
    #[must_use]
    pub fn draft(&self, cx: &dyn Cx) -> Draft {
        match self.snapshots.drafted() {
            None => Draft::None,
            Some(written) if written > cx.durable() => Draft::Waits,
            Some(_) => Draft::Ready,
        }
    }

    /// Appends bytes to the snapshot being written. Does nothing if it was abandoned.
    pub fn extend_snapshot(&mut self, cx: &mut dyn Cx, bytes: &[u8]) {
        let written = self.snapshots.extend(&mut cx.disk(), bytes);
        self.drafted(cx, written);
    }

    /// Finishes the snapshot being written. Once it is durable, the entries that it covers can be
    /// compacted. Returns `false` if it was abandoned.
    pub fn end_snapshot(&mut self, cx: &mut dyn Cx) -> bool {
        if self.snapshots.drafted().is_none() {
            return false;
        }
        let written = self.snapshots.end(&mut cx.disk());
        if !self.drafted(cx, written) {
            return false;
        }
        if self.keeps(Rule::SnapshotFirst) {
            cx.tell_when_durable();
        } else {
            self.synced(cx, Position(u64::MAX));
        }
        true
    }

    fn drafted(&mut self, cx: &mut dyn Cx, outcome: Result<(), DiskError>) -> bool {
        match &outcome {
            Ok(()) => {}
            // The disk is full, so keep the log and the previous snapshot.
            Err(DiskError::Full) => {
                self.is_full = true;
                cx.mark("raft: no space for a snapshot");
            }
            Err(error) => self.failed(cx, "a snapshot", error),
        }
        outcome.is_ok()
    }
}

/// Installing durable snapshots.
impl Raft {
    /// Installs the pending snapshot if it is covered by the durable position.
    pub(crate) fn settle(&mut self, cx: &mut dyn Cx, durable: Position) {
        match self.snapshots.settle(&mut cx.disk(), durable) {
            Ok(true) => self.use_snapshot(cx),
            Ok(false) => {}
            Err(error) => self.failed(cx, "an old snapshot", &error),
        }
    }

    /// Switches to a new snapshot, local or from the leader, and discards the entries it covers.
    fn use_snapshot(&mut self, cx: &mut dyn Cx) {
        let last = self.snapshot().last;
        let has_it = self.log.term_at(last.index) == Some(last.term);
        if has_it && self.keeps(Rule::KeepSuffix) {
            // The log contains the snapshot's last entry, so keep the entries after it (R §7).
            let kept = if core::mem::take(&mut self.is_full) {
                last.index
            } else {
                self.log.upto_but(self.config.catch_up, self.config.catch_up_bytes)
            };
            if let Err(error) = self.log.compact(cx.disk(), kept.min(last.index)) {
                self.failed(cx, "the log", &error);
            }
            if self.commit < last.index {
                cx.mark("raft: a snapshot keeps the log entries that follow it");
                self.replaced(cx);
            }
        } else if self.commit < last.index || !self.keeps(Rule::SnapshotForward) {
            // The log is too short or has diverged, so the snapshot replaces it.
            self.log = Log::behind(self.snapshot());
            if let Err(error) = self.log.replace(&mut cx.disk()) {
                // Continuing would leave memory and disk inconsistent.
                cx.halt(format!("cannot reset the log after installing a snapshot: {error}"));
            }
            self.replaced(cx);
        }
    }

    /// Advances the commit index to the installed snapshot and acknowledges it to the leader.
    fn replaced(&mut self, cx: &mut dyn Cx) {
        if self.snapshot().last.index < self.commit {
            cx.broken("a state never goes back");
        }
        self.commit = self.snapshot().last.index;
        self.is_replaced = true;
        if let Some(leader) = self.leader.filter(|&leader| leader != self.me) {
            let outcome = Appended::Upto(self.commit);
            self.tell(cx, leader, Body::AppendReply { outcome, round: 0 });
        }
    }
}
