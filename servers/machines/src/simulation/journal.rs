//! Keeps the nodes' output and lost writes for a lesson's rule, and counts the nodes' work.
//!
//! A rule has no trace, and most rules pass, so this costs much less than a recording of activity.

use std::collections::VecDeque;

use squall_kernel::{DiskEvent, Frame, SDK_STREAMS, Segment};

use super::{Simulation, State};

/// The number of entries that wait to be taken. Beyond it, the oldest is dropped.
const ENTRIES_MAX: usize = 4_096;
/// This much is kept of the end of one write to a log.
const OUTPUT_BYTES_MAX: usize = 8 << 10;

/// Something that has happened on a node, and that its clients cannot see.
#[derive(Clone, Debug)]
pub struct JournalEntry {
    /// The time since the machines were created.
    pub at_ms: u64,
    /// The node's index.
    pub node: usize,
    /// The details.
    pub event: JournalEvent,
}

/// The kinds of [`JournalEntry`].
#[derive(Clone, Debug)]
pub enum JournalEvent {
    /// It wrote to standard output or standard error.
    Output(Vec<u8>),
    /// A power loss has discarded the change with this description.
    Loss(String),
}

/// The work of all nodes so far.
#[derive(Clone, Copy, Debug, Default)]
pub struct WorkCounts {
    /// The completed syncs and synchronous writes, on disks that can lose power.
    pub syncs: u64,
    /// The segments with data, and the datagrams, that a node has sent to another.
    pub messages: u64,
}

#[derive(Default)]
pub(super) struct Journal {
    entries: VecDeque<JournalEntry>,
    counts: WorkCounts,
}

impl Simulation {
    /// Returns the entries since the previous call. Needs
    /// [`Environment::keeps_journal`](super::Environment::keeps_journal).
    #[must_use]
    pub fn take_journal(&self) -> Vec<JournalEntry> {
        std::mem::take(&mut self.state.borrow_mut().journal.entries).into()
    }

    /// Needs [`Environment::keeps_journal`](super::Environment::keeps_journal).
    #[must_use]
    pub fn count_work(&self) -> WorkCounts {
        self.state.borrow().journal.counts
    }
}

impl State {
    pub(super) fn add_to_journal(&mut self, node: usize, event: JournalEvent) {
        if !self.environment.keeps_journal {
            return;
        }

        let entries = &mut self.journal.entries;
        if entries.len() == ENTRIES_MAX {
            entries.pop_front();
        }
        entries.push_back(JournalEntry { at_ms: self.now, node, event });
    }

    pub(super) fn add_frame_to_journal(&mut self, node: usize, frame: &Frame) {
        if !self.environment.keeps_journal {
            return;
        }

        match frame {
            Frame::Log { command: ..SDK_STREAMS, bytes } => {
                let end = &bytes[bytes.len().saturating_sub(OUTPUT_BYTES_MAX)..];
                self.add_to_journal(node, JournalEvent::Output(end.to_vec()));
            }
            Frame::Segment { end, segment: Segment::Data { .. } } => {
                self.journal.counts.messages += u64::from(self.network.peer_at(*end).is_some());
            }
            Frame::Datagram { .. } => self.journal.counts.messages += 1,
            Frame::Disk {
                event:
                    DiskEvent::Sync { .. }
                    | DiskEvent::SyncPages { .. }
                    | DiskEvent::SyncAll
                    | DiskEvent::Write { is_synced: true, .. },
            } => self.journal.counts.syncs += 1,
            _ => {}
        }
    }
}
