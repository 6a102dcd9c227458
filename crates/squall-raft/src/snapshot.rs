//! Snapshot storage (R §7). A snapshot captures the applied state, so the log can be compacted.
//!
//! Snapshots are stored in parts, in a separate log. The first record holds the metadata, and the
//! last marks the snapshot as complete. Incomplete snapshots are ignored. A complete one becomes
//! current once it is durable, and only then can the entries that it covers be discarded.

use alloc::format;
use alloc::vec::Vec;

use squall_node::binary::Reader;
use squall_node::{Bounds, Bytes, DiskError, Files, Position, Record, WireError};

use crate::entry::{EntryId, Index};
use crate::members::Members;
use crate::message::{SnapshotChunk, put_entry_id, read_entry_id};

/// The name of the snapshot log on disk.
pub(crate) const FILE_NAME: &str = "snapshot";
/// Maximum size of every part except the first.
pub(crate) const PART_BYTES_MAX: usize = 256 << 10;

pub(crate) const FIRST_PART: u8 = 0;
pub(crate) const MIDDLE_PART: u8 = 1;
pub(crate) const LAST_PART: u8 = 2;

/// A function that passes a snapshot's bytes to its callback, in chunks of any size.
pub type SnapshotProducer<'f> = &'f mut dyn FnMut(&mut dyn FnMut(&[u8]));

/// A snapshot's metadata.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct SnapshotMeta {
    /// The last entry that the snapshot covers.
    pub last: EntryId,
    /// The membership as of `last`.
    pub members: Members,
}

/// A member's snapshots.
///
/// - `current` is complete and durable. Initially it covers nothing and has no records.
/// - `pending` is complete, and becomes current once its `Position` is durable.
/// - `incoming` is a partly received snapshot from the leader. Its records are last in the file.
/// - `draft` is a partly written local snapshot. Its records are also last in the file, so it
///   cannot coexist with `incoming`.
#[derive(Clone, Debug)]
pub(crate) struct SnapshotStore {
    current: StoredSnapshot,
    pending: Option<(StoredSnapshot, Position)>,
    incoming: Option<StoredSnapshot>,
    draft: Option<PartialSnapshot>,
}

/// A snapshot that is being written.
#[derive(Clone, Debug)]
struct PartialSnapshot {
    stored: StoredSnapshot,
    /// Buffered bytes that do not yet fill a part of `part_bytes` bytes.
    part: Vec<u8>,
    part_bytes: usize,
    /// The disk position of the last record written.
    written: Position,
}

/// A snapshot on disk, stored in records `first..end`.
#[derive(Clone, Debug)]
struct StoredSnapshot {
    meta: SnapshotMeta,
    first: u64,
    end: u64,
}

/// The outcome of receiving a snapshot part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReceiveOutcome {
    /// The part with this number is needed next.
    NeedPart(u32),
    /// The snapshot is complete.
    Complete,
}

impl SnapshotStore {
    /// Loads the latest snapshot. `members` is the initial membership, used if there is none.
    pub(crate) fn open(disk: &mut Files<'_>, members: &Members) -> Result<Self, DiskError> {
        let Bounds { first, next } = disk.bounds(FILE_NAME)?;
        let none = SnapshotMeta { last: EntryId::default(), members: members.clone() };
        let mut current = StoredSnapshot { meta: none, first, end: first };
        let (mut begun, mut wrong) = (None, None);
        let mut from = first;
        while from < next {
            from = disk.read(FILE_NAME, from, next, |record| match record.kind {
                FIRST_PART => match decode_meta(record) {
                    Ok(meta) => {
                        begun = Some(StoredSnapshot { meta, first: record.index, end: next });
                    }
                    Err(error) => wrong = Some(error),
                },
                LAST_PART => {
                    let end = record.index + 1;
                    current = begun
                        .take()
                        .map_or_else(|| current.clone(), |it| StoredSnapshot { end, ..it });
                }
                _ => {}
            })?;
        }
        if let Some(error) = wrong {
            return Err(DiskError::Corrupt(format!("invalid snapshot header: {error}")));
        }
        // Discard an incomplete snapshot, since the leader may no longer have the rest. If the disk
        // is too full to truncate, it remains until the next snapshot is complete.
        if current.end < next {
            ignore_disk_full(disk.truncate_from(FILE_NAME, current.end))?;
        }
        Ok(Self { current, pending: None, incoming: None, draft: None })
    }

    /// Returns the current snapshot's metadata.
    pub(crate) const fn current(&self) -> &SnapshotMeta {
        &self.current.meta
    }

    /// Returns whether a snapshot is being written or received.
    pub(crate) const fn is_busy(&self) -> bool {
        self.pending.is_some() || self.incoming.is_some() || self.draft.is_some()
    }

    /// Returns whether a snapshot that extends past `last` is being received or installed.
    pub(crate) fn has_pending_after(&self, last: EntryId) -> bool {
        let fresh = self.pending.as_ref().map(|(stored, _)| stored);
        fresh.into_iter().chain(&self.incoming).any(|stored| stored.meta.last.index > last.index)
    }

    /// Begins writing a snapshot in parts of `part_bytes` bytes, capped at [`PART_BYTES_MAX`].
    pub(crate) fn begin_draft(
        &mut self,
        mut disk: Files<'_>,
        meta: SnapshotMeta,
        part_bytes: usize,
    ) -> Result<(), DiskError> {
        let first = disk.append(FILE_NAME, meta.last.term.0, FIRST_PART, &encode_meta(&meta))?;
        let stored = StoredSnapshot { meta, first, end: first + 1 };
        let (part, part_bytes) = (Vec::new(), part_bytes.clamp(1, PART_BYTES_MAX));
        self.draft = Some(PartialSnapshot { stored, part, part_bytes, written: disk.position() });
        Ok(())
    }

    /// Returns the disk position of the draft's last write, or `None` if there is no draft.
    pub(crate) fn draft_position(&self) -> Option<Position> {
        self.draft.as_ref().map(|draft| draft.written)
    }

    /// Appends bytes to the draft. On error, the draft is discarded.
    pub(crate) fn append_to_draft(
        &mut self,
        disk: &mut Files<'_>,
        mut bytes: &[u8],
    ) -> Result<(), DiskError> {
        while !bytes.is_empty()
            && let Some(draft) = &mut self.draft
        {
            if draft.part.len() == draft.part_bytes {
                let written = draft.write_part(disk, MIDDLE_PART);
                written.or_else(|error| self.drop_draft(disk).and(Err(error)))?;
                continue;
            }
            let (some, rest) = bytes.split_at(bytes.len().min(draft.part_bytes - draft.part.len()));
            draft.part.extend_from_slice(some);
            bytes = rest;
        }
        Ok(())
    }

    /// Completes the draft, which becomes current once it is durable.
    pub(crate) fn finish_draft(&mut self, disk: &mut Files<'_>) -> Result<(), DiskError> {
        if let Some(draft) = &mut self.draft {
            let written = draft.write_part(disk, LAST_PART);
            written.or_else(|error| self.drop_draft(disk).and(Err(error)))?;
        }
        self.pending = self.draft.take().map(|draft| (draft.stored, draft.written));
        Ok(())
    }

    /// Discards the partly written snapshot, if any.
    fn drop_draft(&mut self, disk: &mut Files<'_>) -> Result<(), DiskError> {
        match self.draft.take() {
            Some(draft) => ignore_disk_full(disk.truncate_from(FILE_NAME, draft.stored.first)),
            None => Ok(()),
        }
    }

    /// Stores a part from the leader if it is the next one expected, and ignores it otherwise.
    pub(crate) fn receive_part(
        &mut self,
        mut disk: Files<'_>,
        part: &SnapshotChunk,
    ) -> Result<ReceiveOutcome, DiskError> {
        let is_same = |stored: &StoredSnapshot| stored.meta.last == part.last;
        if self.incoming.as_ref().is_some_and(|it| !is_same(it)) && part.number == 0 {
            self.drop_incoming(&mut disk)?;
        }
        let wanted = self.incoming.as_ref().map_or(0, |it| it.end - it.first);
        let is_ours = self.incoming.as_ref().is_none_or(is_same);
        if u64::from(part.number) != wanted || !is_ours {
            let wanted = if is_ours { wanted } else { 0 };
            return Ok(ReceiveOutcome::NeedPart(u32::try_from(wanted).unwrap_or(u32::MAX)));
        }
        let kind = match part.number {
            0 => FIRST_PART,
            _ if part.is_last => LAST_PART,
            _ => MIDDLE_PART,
        };
        let record = Record { index: 0, term: part.last.term.0, kind, payload: &part.data };
        let meta = if kind == FIRST_PART { decode_meta(record).ok() } else { None };
        if kind == FIRST_PART && meta.is_none() {
            return Ok(ReceiveOutcome::NeedPart(0));
        }
        // The leader's snapshot is ahead of this member's state, so it supersedes the draft.
        self.drop_draft(&mut disk)?;
        let index = disk.append(FILE_NAME, part.last.term.0, kind, &part.data)?;
        if let Some(meta) = meta {
            self.incoming = Some(StoredSnapshot { meta, first: index, end: index });
        }
        let incoming = self.incoming.as_mut().expect("the first part starts the incoming snapshot");
        incoming.end = index + 1;
        if kind != LAST_PART {
            return Ok(ReceiveOutcome::NeedPart(part.number + 1));
        }
        self.pending = self.incoming.take().map(|stored| (stored, disk.position()));
        Ok(ReceiveOutcome::Complete)
    }

    /// Discards a partly received snapshot if its entries have since arrived from another leader.
    pub(crate) fn drop_obsolete_incoming(
        &mut self,
        disk: &mut Files<'_>,
        commit: Index,
    ) -> Result<(), DiskError> {
        let is_late = |stored: &StoredSnapshot| stored.meta.last.index <= commit;
        if self.incoming.as_ref().is_some_and(is_late) { self.drop_incoming(disk) } else { Ok(()) }
    }

    fn drop_incoming(&mut self, disk: &mut Files<'_>) -> Result<(), DiskError> {
        match self.incoming.take() {
            Some(stored) => ignore_disk_full(disk.truncate_from(FILE_NAME, stored.first)),
            None => Ok(()),
        }
    }

    /// Makes a complete snapshot current once it is durable, and deletes the previous one. Returns
    /// whether the current snapshot changed.
    pub(crate) fn promote_if_durable(
        &mut self,
        disk: &mut Files<'_>,
        durable: Position,
    ) -> Result<bool, DiskError> {
        let Some((stored, _)) = self.pending.take_if(|(_, position)| *position <= durable) else {
            return Ok(false);
        };
        let first = stored.first;
        self.current = stored;
        ignore_disk_full(disk.compact(FILE_NAME, first - 1))?;
        Ok(true)
    }

    /// Reads one part of the current snapshot.
    pub(crate) fn read_part(
        &self,
        mut disk: Files<'_>,
        number: u32,
    ) -> Result<Option<SnapshotChunk>, DiskError> {
        let StoredSnapshot { meta, first, end } = &self.current;
        let index = first + u64::from(number);
        if index >= *end {
            return Ok(None);
        }
        let mut found = None;
        disk.read(FILE_NAME, index, index + 1, |record| {
            let (last, is_last) = (meta.last, record.kind == LAST_PART);
            found =
                Some(SnapshotChunk { last, number, is_last, data: Bytes::from(record.payload) });
        })?;
        Ok(found)
    }
}

impl PartialSnapshot {
    /// Writes the buffered part as a record of the given kind.
    fn write_part(&mut self, disk: &mut Files<'_>, kind: u8) -> Result<(), DiskError> {
        let index = disk.append(FILE_NAME, self.stored.meta.last.term.0, kind, &self.part)?;
        self.part.clear();
        (self.stored.end, self.written) = (index + 1, disk.position());
        Ok(())
    }
}

/// Ignores a full disk during cleanup, because leftover records are harmless.
fn ignore_disk_full(outcome: Result<Position, DiskError>) -> Result<(), DiskError> {
    match outcome {
        Ok(_) | Err(DiskError::Full) => Ok(()),
        Err(error) => Err(error),
    }
}

pub(crate) fn encode_meta(meta: &SnapshotMeta) -> Vec<u8> {
    let mut out = Vec::new();
    put_entry_id(&mut out, meta.last);
    meta.members.encode(&mut out);
    out
}

pub(crate) fn decode_meta(record: Record<'_>) -> Result<SnapshotMeta, WireError> {
    let mut reader = Reader::new(record.payload);
    let meta =
        SnapshotMeta { last: read_entry_id(&mut reader)?, members: Members::decode(&mut reader)? };
    reader.end().map(|()| meta)
}
