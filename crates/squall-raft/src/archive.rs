//! Reads and writes the files of a stopped member, for backups. `prefix` precedes the file names of
//! a group that shares its disk with others.

use alloc::format;
use alloc::string::String;

use squall_node::{Bounds, Disk, DiskError, Record};

use crate::entry::{EntryId, EntryKind, Index, Term};
use crate::members::Members;
use crate::snapshot::{
    FIRST_PART, LAST_PART, MIDDLE_PART, PART_BYTES_MAX, SnapshotMeta, decode_meta, encode_meta,
};
use crate::{log, recovery, snapshot};

/// A piece of a group's data. The start comes first, then the state, then the entries.
#[derive(Clone, Copy, Debug)]
pub enum ArchiveItem<'p> {
    /// The last entry that the state covers. Its index is 0 if there is no state.
    Start(EntryId),
    /// The next bytes of the state.
    State(&'p [u8]),
    /// The next entry: its term, and its command if it has one.
    Entry(Term, Option<&'p [u8]>),
}

fn for_each_record(
    disk: &mut dyn Disk,
    log: &str,
    (mut from, upto): (u64, u64),
    sink: &mut dyn FnMut(Record<'_>),
) -> Result<(), DiskError> {
    while from < upto {
        from = disk.read(log, from, upto, sink)?;
    }
    Ok(())
}

/// Passes a member's snapshot and all later entries to `sink`. Uncommitted entries are included,
/// because the member may not have learned that they were committed.
///
/// # Errors
/// Fails if the files are corrupt, or if the member has not finished recovering from a lost disk.
pub fn read(
    disk: &mut dyn Disk,
    prefix: &str,
    sink: &mut dyn FnMut(ArchiveItem<'_>),
) -> Result<(), DiskError> {
    if disk
        .get(&format!("{prefix}{}", recovery::RECOVERY_CELL))?
        .is_some_and(|cell| !cell.is_empty())
    {
        return Err(DiskError::Failed("this member has not finished recovering".into()));
    }
    let file = format!("{prefix}{}", snapshot::FILE_NAME);
    let Bounds { first, next } = disk.bounds(&file)?;
    let (mut begun, mut complete) = (None, None);
    for_each_record(disk, &file, (first, next), &mut |record| match record.kind {
        FIRST_PART => begun = Some((decode_meta(record), record.index + 1)),
        LAST_PART => {
            let ended = begun.take().map(|(meta, from)| (meta, (from, record.index + 1)));
            complete = ended.or(complete.take());
        }
        _ => {}
    })?;
    let (meta, parts) = complete.unwrap_or_else(|| (Ok(SnapshotMeta::default()), (0, 0)));
    let last = meta.map_err(|error| DiskError::Corrupt(format!("invalid snapshot: {error}")))?.last;
    sink(ArchiveItem::Start(last));
    for_each_record(disk, &file, parts, &mut |record| sink(ArchiveItem::State(record.payload)))?;

    let file = format!("{prefix}{}", log::FILE_NAME);
    let Bounds { first, next } = disk.bounds(&file)?;
    if first > last.index.next().0 {
        return Err(DiskError::Corrupt("the log starts after the end of the snapshot".into()));
    }
    // A log that conflicts with the snapshot was superseded by it.
    let mut is_superseded = false;
    for_each_record(disk, &file, (first.max(last.index.0), next), &mut |record| {
        if record.index == last.index.0 {
            is_superseded = record.term != last.term.0;
        } else if !is_superseded {
            let command = (record.kind == EntryKind::Command.to_u8()).then_some(record.payload);
            sink(ArchiveItem::Entry(Term(record.term), command));
        }
    })
}

/// Writes a group's data to an empty disk, under a new membership.
#[derive(Debug)]
pub struct Importer {
    log: String,
    snapshot: String,
    /// The term of the last entry so far.
    term: Term,
    /// Whether the snapshot still lacks its last part.
    is_snapshot_open: bool,
}

impl Importer {
    /// Begins with a state that covers the entries up to `last`.
    ///
    /// # Errors
    /// Fails if the disk does.
    pub fn begin(
        disk: &mut dyn Disk,
        prefix: &str,
        last: EntryId,
        members: Members,
    ) -> Result<Self, DiskError> {
        let [log, snapshot] =
            [log::FILE_NAME, snapshot::FILE_NAME].map(|file| format!("{prefix}{file}"));
        let is_snapshot_open = last.index > Index::ZERO;
        if is_snapshot_open {
            disk.append(
                &snapshot,
                last.term.0,
                FIRST_PART,
                &encode_meta(&SnapshotMeta { last, members }),
            )?;
            disk.compact(&log, last.index.0)?;
        }
        Ok(Self { log, snapshot, term: last.term, is_snapshot_open })
    }

    /// Appends bytes to the state.
    ///
    /// # Errors
    /// Fails if the disk does.
    pub fn append_state(&mut self, disk: &mut dyn Disk, bytes: &[u8]) -> Result<(), DiskError> {
        let mut parts = bytes.chunks(PART_BYTES_MAX);
        parts.try_for_each(|part| {
            disk.append(&self.snapshot, self.term.0, MIDDLE_PART, part).map(drop)
        })
    }

    /// Appends an entry, which ends the state. A term below that of the previous entry is raised.
    ///
    /// # Errors
    /// Fails if the disk does.
    pub fn append_entry(
        &mut self,
        disk: &mut dyn Disk,
        term: Term,
        command: Option<&[u8]>,
    ) -> Result<(), DiskError> {
        if core::mem::take(&mut self.is_snapshot_open) {
            disk.append(&self.snapshot, self.term.0, LAST_PART, &[])?;
        }
        self.term = self.term.max(term);
        let kind = if command.is_some() { EntryKind::Command } else { EntryKind::Noop };
        disk.append(&self.log, self.term.0, kind.to_u8(), command.unwrap_or_default()).map(drop)
    }
}
