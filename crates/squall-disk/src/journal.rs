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

use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::hash::{BuildHasher, RandomState};
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;

use squall_node::WireError;
use squall_node::binary::{Reader, put_bytes, put_u64};

use crate::direct::BLOCK_BYTES;
use crate::file::sync_directory;
use crate::log::Log;
use crate::sync::{FileWrites, PendingWrite, write_all_at};

/// The journal's file name.
pub(crate) const FILE_NAME: &str = "JOURNAL";
/// The journal's size. It is zero-filled once, so that later syncs need not update metadata.
pub(crate) const FILE_BYTES: usize = 4 << 20;
/// Maximum size of a record. Larger batches bypass the journal and cause a checkpoint.
const RECORD_BYTES_MAX: usize = 1 << 20;
/// Size of a record's checksum and length.
const PREFIX_BYTES: usize = 8;

/// The journal of a directory.
///
/// - Every piece that a finished sync has covered is durable in its log, or in a record of this
///   lap.
#[derive(Debug)]
pub(crate) struct Journal {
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
        let zeros = (
            Arc::clone(&file),
            Arc::new(vec![PendingWrite { offset: 0, bytes: vec![0; FILE_BYTES], is_direct: true }]),
        );
        // Stale client data follows the last record. A random lap number keeps it from passing as a
        // valid record.
        let cycle = RandomState::new().hash_one(FILE_NAME);
        (Self { file, cycle, end: 0, tail: Vec::new() }, zeros)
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
        Some((Arc::clone(&self.file), Arc::new(vec![piece])))
    }

    /// Begins the next lap. Nothing may be recorded until the checkpoint has succeeded.
    pub(crate) fn begin_next_cycle(&mut self) {
        self.tail.clear();
        (self.cycle, self.end) = (self.cycle.wrapping_add(1), 0);
    }
}

/// Copies a directory's journal into its logs, syncs them, and removes the journal unless it is
/// still in use.
pub(crate) fn replay(directory: &Path) -> io::Result<()> {
    let path = directory.join(FILE_NAME);
    let bytes = match fs::read(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        read => read?,
    };
    let mut logs: BTreeMap<String, Option<File>> = BTreeMap::new();
    for record in last_cycle_records(&bytes) {
        let mut from = Reader::new(record);
        while let Ok((name, offset, piece)) = decode_write(&mut from) {
            if !logs.contains_key(&name) {
                logs.insert(name.clone(), open_log(directory, &name)?);
            }
            logs[&name].iter().try_for_each(|file| write_all_at(file, offset, piece))?;
        }
    }
    logs.values().flatten().try_for_each(File::sync_data)?;
    if matches!(File::open(&path)?.try_lock_shared(), Err(TryLockError::WouldBlock)) {
        return Ok(());
    }
    fs::remove_file(&path)?;
    sync_directory(directory)
}

/// Iterates over the records' pieces, stopping at the first record that is torn or from another
/// lap.
fn last_cycle_records(mut bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut first_lap = None;
    std::iter::from_fn(move || {
        let (crc, checked) = bytes.split_first_chunk()?;
        let (length, rest) = checked.split_first_chunk()?;
        let (record, rest) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
        let (lap, pieces) = record.split_first_chunk::<8>()?;
        let is_intact = crc32c::crc32c(&checked[..4 + record.len()]) == u32::from_le_bytes(*crc);
        bytes = rest;
        (is_intact && first_lap.get_or_insert(*lap) == lap).then_some(pieces)
    })
}

fn decode_write<'b>(from: &mut Reader<'b>) -> Result<(String, u64, &'b [u8]), WireError> {
    Ok((from.text()?, from.u64()?, from.bytes()?))
}

/// Opens a log for replay. Returns `None` if it has been removed or is not a log in this directory.
fn open_log(directory: &Path, name: &str) -> io::Result<Option<File>> {
    if !name.ends_with(Log::SUFFIX) || name.contains(std::path::is_separator) {
        return Ok(None);
    }
    match OpenOptions::new().write(true).open(directory.join(name)) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        opened => opened.map(Some),
    }
}
