//! A journal that makes many logs durable with one sync.
//!
//! Syncing twelve files takes three times as long as syncing one. Appends are therefore written to
//! a single journal, which is synced, and otherwise stay in memory. A *checkpoint* writes and syncs
//! the logs themselves, after which the journal starts a new lap at offset 0. After a restart, the
//! records of the last lap are copied into the logs before those are read.
//!
//! A log never overwrites a range with different bytes. Replaying a record that a checkpoint has
//! already covered is therefore harmless, and starting a lap needs no sync of its own.
//!
//! A record is `crc32c u32 · length u32 · lap u64`, then for each piece
//! `name length u32 · name · offset u64 · length u32 · bytes`.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::hash::{BuildHasher, RandomState};
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;

use squall_collections::SortedMap;
use squall_node::binary::{Reader, put_bytes, put_u64};
use squall_node::{DiskError, WireError};

use crate::direct::BLOCK_BYTES;
use crate::file::{io_error, name_file, sync_directory};
use crate::log::Log;
use crate::sync::{FileWrites, PendingWrite, push_pending_write, write_all_at};

/// The journal's file name.
pub(crate) const FILE_NAME: &str = "JOURNAL";
/// The journal's size. It is zero-filled once, so that later syncs need not update metadata.
pub(crate) const FILE_BYTES: usize = 4 << 20;
/// Maximum size of a record. Larger batches bypass the journal and cause a checkpoint.
const RECORD_BYTES_MAX: usize = 1 << 20;
/// Size of a record's checksum and length.
const PREFIX_BYTES: usize = 8;
/// The longest file name that file systems allow.
const NAME_BYTES_MAX: usize = 255;

/// The journal of a directory.
///
/// - Every piece that a finished sync has covered is durable in its log, or in a record of this
///   lap.
#[derive(Debug)]
pub(crate) struct Journal {
    name: Arc<str>,
    file: Arc<File>,
    cycle: u64,
    /// The offset of the next record.
    end: usize,
    /// The bytes between the start of the current block and `end`, which the next write repeats.
    tail: Vec<u8>,
}

impl Journal {
    /// Creates a journal in an empty file. Also returns the write that the next sync must perform
    /// before the journal is used.
    pub(crate) fn new(file: File) -> (Self, FileWrites) {
        // The lock tells `replay` that the journal is in use. Not every file system supports it.
        file.try_lock().ok();
        let file = Arc::new(file);
        let zeros = PendingWrite { offset: 0, bytes: vec![0; FILE_BYTES], is_direct: true };
        // Stale client data follows the last record. A random lap number keeps it from passing as a
        // valid record.
        let cycle = RandomState::new().hash_one(FILE_NAME);
        let journal = Self { name: FILE_NAME.into(), file, cycle, end: 0, tail: Vec::new() };
        let zeros = journal.writes_of(zeros);
        (journal, zeros)
    }

    fn writes_of(&self, piece: PendingWrite) -> FileWrites {
        let pieces = Arc::new(vec![piece]);
        FileWrites { name: Arc::clone(&self.name), file: Arc::clone(&self.file), pieces }
    }

    /// Returns the journal write that makes these log pieces durable, or `None` if they do not fit.
    pub(crate) fn encode_record(&mut self, logs: &[(&str, &[PendingWrite])]) -> Option<FileWrites> {
        let size = |(name, pieces): &(&str, &[PendingWrite])| -> usize {
            pieces.iter().map(|piece| name.len() + 16 + piece.bytes.len()).sum()
        };
        let size = PREFIX_BYTES + 8 + logs.iter().map(size).sum::<usize>();
        if size > RECORD_BYTES_MAX || self.end + size > FILE_BYTES {
            return None;
        }
        let (mut bytes, start) = (Vec::with_capacity(self.tail.len() + size), self.tail.len());
        bytes.append(&mut self.tail);
        bytes.resize(start + PREFIX_BYTES, 0);
        put_u64(&mut bytes, self.cycle);
        for (name, pieces) in logs {
            for piece in *pieces {
                put_bytes(&mut bytes, name.as_bytes());
                put_u64(&mut bytes, piece.offset);
                put_bytes(&mut bytes, &piece.bytes);
            }
        }
        let length = u32::try_from(size - PREFIX_BYTES).expect("bounded by RECORD_BYTES_MAX");
        let record = &mut bytes[start..];
        record[4..8].copy_from_slice(&length.to_le_bytes());
        let crc = crc32c::crc32c(&record[4..]);
        record[..4].copy_from_slice(&crc.to_le_bytes());
        self.tail.extend_from_slice(&bytes[bytes.len() - bytes.len() % BLOCK_BYTES..]);
        let piece = PendingWrite { offset: (self.end - start) as u64, bytes, is_direct: true };
        self.end += size;
        Some(self.writes_of(piece))
    }

    /// Returns the size of this lap's records, which the next checkpoint writes to the logs.
    pub(crate) const fn used_bytes(&self) -> u64 {
        self.end as u64
    }

    /// Begins the next lap. Nothing may be recorded until the checkpoint has succeeded.
    pub(crate) fn begin_next_cycle(&mut self) {
        self.tail.clear();
        (self.cycle, self.end) = (self.cycle.wrapping_add(1), 0);
    }
}

/// Copies a directory's journal into its logs, syncs them, and removes the journal unless it is
/// still in use. If it is damaged, this changes nothing, and fails with [`ErrorKind::InvalidData`].
pub(crate) fn replay(directory: &Path) -> io::Result<()> {
    let path = directory.join(FILE_NAME);
    let bytes = match fs::read(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        read => read?,
    };
    let is_in_use = matches!(File::open(&path)?.try_lock_shared(), Err(TryLockError::WouldBlock));
    let records = last_cycle_records(&bytes);
    if !is_in_use {
        check_remainder(directory, &bytes, records.last())?;
    }
    let mut logs: SortedMap<String, Option<File>> = SortedMap::new();
    for record in records {
        let mut from = Reader::new(record.pieces);
        while let Ok((name, offset, piece)) = decode_write(&mut from) {
            if !logs.contains_key(&name) {
                logs.insert(name.clone(), open_log(directory, &name, true)?);
            }
            let written = logs[&name].iter().try_for_each(|file| write_all_at(file, offset, piece));
            written.map_err(|error| name_file(&name, &error))?;
        }
    }
    for (name, log) in logs.iter() {
        log.iter().try_for_each(File::sync_data).map_err(|error| name_file(name, &error))?;
    }
    if is_in_use {
        return Ok(());
    }
    fs::remove_file(&path)?;
    sync_directory(directory)
}

/// The writes that a journal holds, by the name of their file.
pub(crate) type JournaledWrites = SortedMap<String, Vec<PendingWrite>>;

/// Returns the writes that [`replay`] would make. Of a damaged journal, it returns those before the
/// damage, and the error.
pub(crate) fn read(directory: &Path) -> io::Result<(JournaledWrites, Option<io::Error>)> {
    let bytes = match fs::read(directory.join(FILE_NAME)) {
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        read => read?,
    };
    let (records, mut writes) = (last_cycle_records(&bytes), JournaledWrites::new());
    for record in &records {
        let mut from = Reader::new(record.pieces);
        while let Ok((name, offset, piece)) = decode_write(&mut from) {
            push_pending_write(writes.entry(name).or_default(), offset, piece);
        }
    }
    Ok((writes, check_remainder(directory, &bytes, records.last()).err()))
}

/// Converts an error of [`replay`] or [`read`].
pub(crate) fn disk_error(directory: &Path, error: &io::Error) -> DiskError {
    match error.kind() {
        ErrorKind::InvalidData => DiskError::Corrupt(format!("{FILE_NAME}: {error}")),
        _ => io_error(&directory.join(FILE_NAME), error),
    }
}

struct Record<'b> {
    lap: u64,
    pieces: &'b [u8],
    /// The offset of the next record.
    end: usize,
}

/// Returns the record at `offset`, if it is intact and `is_wanted`. That check comes first, so that
/// searching for a record rarely computes a checksum.
fn record_at<'b>(
    journal: &'b [u8],
    offset: usize,
    is_wanted: impl Fn(&Record<'_>) -> bool,
) -> Option<Record<'b>> {
    let (crc, checked) = journal.get(offset..)?.split_first_chunk()?;
    let (length, rest) = checked.split_first_chunk()?;
    let body = rest.get(..u32::from_le_bytes(*length) as usize)?;
    let (lap, pieces) = body.split_first_chunk()?;
    let record =
        Record { lap: u64::from_le_bytes(*lap), pieces, end: offset + PREFIX_BYTES + body.len() };
    let is_intact = || crc32c::crc32c(&checked[..4 + body.len()]) == u32::from_le_bytes(*crc);
    (is_wanted(&record) && is_intact()).then_some(record)
}

/// Returns the records up to the first one that is torn or from another lap.
fn last_cycle_records(journal: &[u8]) -> Vec<Record<'_>> {
    let next = |last: &Record<'_>| record_at(journal, last.end, |it| it.lap == last.lap);
    std::iter::successors(record_at(journal, 0, |_| true), next).collect()
}

/// Fails if a record beyond the `last` one that can be replayed holds the only copy of a piece. A
/// record is written only once the previous one is durable, so no crash leaves that behind.
fn check_remainder(directory: &Path, journal: &[u8], last: Option<&Record<'_>>) -> io::Result<()> {
    let start = last.map_or(0, |record| record.end);
    let (mut offset, mut lap) = (start, last.map(|record| record.lap));
    // Most of a journal is usually zeros, in which no record can start.
    let used = journal.iter().rposition(|byte| *byte != 0).unwrap_or(0);
    while offset < used {
        // If the first record is torn, those that follow are from the previous lap.
        let is_wanted = |record: &Record<'_>| match lap {
            Some(lap) => record.lap == lap,
            None => Reader::new(record.pieces).bytes().is_ok_and(|name| {
                name.len() <= NAME_BYTES_MAX && name.ends_with(Log::SUFFIX.as_bytes())
            }),
        };
        let Some(record) = record_at(journal, offset, is_wanted) else {
            offset += 1;
            continue;
        };
        if !is_checkpointed(directory, &record)? {
            let text = format!("the record at byte {start} is damaged, and later ones follow it");
            return Err(io::Error::new(ErrorKind::InvalidData, text));
        }
        (offset, lap) = (record.end, Some(record.lap));
    }
    Ok(())
}

/// Returns whether the logs hold all pieces of a record, or have been removed.
fn is_checkpointed(directory: &Path, record: &Record<'_>) -> io::Result<bool> {
    let mut from = Reader::new(record.pieces);
    while let Ok((name, offset, piece)) = decode_write(&mut from) {
        let Some(log) = open_log(directory, &name, false)? else { continue };
        let mut stored = vec![0; piece.len()];
        match log.read_exact_at(&mut stored, offset) {
            Err(error) if error.kind() != ErrorKind::UnexpectedEof => {
                return Err(name_file(&name, &error));
            }
            Ok(()) if stored == piece => {}
            _ => return Ok(false),
        }
    }
    Ok(true)
}

fn decode_write<'b>(from: &mut Reader<'b>) -> Result<(String, u64, &'b [u8]), WireError> {
    Ok((from.text()?, from.u64()?, from.bytes()?))
}

/// Opens a log for replay. Returns `None` if it has been removed or is not a log in this directory.
fn open_log(directory: &Path, name: &str, is_writable: bool) -> io::Result<Option<File>> {
    if !name.ends_with(Log::SUFFIX) || name.contains(std::path::is_separator) {
        return Ok(None);
    }
    match OpenOptions::new().read(true).write(is_writable).open(directory.join(name)) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        opened => opened.map(Some).map_err(|error| name_file(name, &error)),
    }
}
