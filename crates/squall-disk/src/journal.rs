//! One sync for many logs.
//!
//! A sync of twelve files takes three times as long as a sync of one. So what is appended to logs
//! is written to them without a sync, and once more to one journal, which is synced. A *checkpoint*
//! syncs the logs themselves, and the journal begins a new lap at its start. The next life copies
//! the records of the last lap into the logs before it reads them.
//!
//! A log never has other bytes at a place that it has written once. So copying a record that a
//! checkpoint has already covered does no harm, and the start of a lap needs no sync of its own.
//!
//! A record is `crc32c u32 · length u32 · lap u64`, then for each piece
//! `name length u32 · name · offset u64 · length u32 · bytes`.

use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::hash::{BuildHasher, RandomState};
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::{Arc, Weak};

use squall_node::WireError;
use squall_node::binary::{Reader, put_bytes, put_u64};

use crate::file::sync_directory;
use crate::log::Log;
use crate::sync::{Piece, Written, write_whole};

/// The name of the file.
pub(crate) const NAME: &str = "JOURNAL";
/// Its length. It is written whole once, so that later syncs change nothing but data.
pub(crate) const BYTES: usize = 4 << 20;
/// Maximum bytes of a record; more are written once, by a checkpoint.
const RECORD_BYTES_MAX: usize = 1 << 20;
/// Checksum and length.
const PREFIX_BYTES: usize = 8;

/// The journal of a directory.
///
/// - Every piece that a finished sync has covered is durable in its log, or in a record of this
///   lap.
/// - `covered` has the logs of these records, by name.
#[derive(Debug)]
pub(crate) struct Journal {
    file: Arc<File>,
    lap: u64,
    /// Where the next record goes.
    end: usize,
    /// A removed file must not keep its space for the journal's sake.
    covered: BTreeMap<String, Weak<File>>,
}

impl Journal {
    /// A journal in this empty file, and what the next sync must write before it is used.
    pub(crate) fn new(file: File) -> (Self, Written) {
        let file = Arc::new(file);
        let zeros = (Arc::clone(&file), Arc::new(vec![Piece { offset: 0, bytes: vec![0; BYTES] }]));
        // Values of clients lie behind the last record, and must not be able to pass for one.
        let lap = RandomState::new().hash_one(NAME);
        (Self { file, lap, end: 0, covered: BTreeMap::new() }, zeros)
    }

    /// The write that makes these pieces of logs durable. `None`: they do not fit.
    pub(crate) fn record(&mut self, logs: &[(&str, Written)]) -> Option<Written> {
        let size = |(name, (_, pieces)): &(&str, Written)| -> usize {
            pieces.iter().map(|piece| name.len() + 16 + piece.bytes.len()).sum()
        };
        let size = PREFIX_BYTES + 8 + logs.iter().map(size).sum::<usize>();
        if size > RECORD_BYTES_MAX || self.end + size > BYTES {
            return None;
        }
        let mut bytes = Vec::with_capacity(size);
        bytes.resize(PREFIX_BYTES, 0);
        put_u64(&mut bytes, self.lap);
        for (name, (file, pieces)) in logs {
            if !self.covered.contains_key(*name) {
                self.covered.insert((*name).to_owned(), Arc::downgrade(file));
            }
            for piece in pieces.iter() {
                put_bytes(&mut bytes, name.as_bytes());
                put_u64(&mut bytes, piece.offset);
                put_bytes(&mut bytes, &piece.bytes);
            }
        }
        let length = u32::try_from(size - PREFIX_BYTES).expect("bounded by RECORD_BYTES_MAX");
        bytes[4..8].copy_from_slice(&length.to_le_bytes());
        let crc = crc32c::crc32c(&bytes[4..]);
        bytes[..4].copy_from_slice(&crc.to_le_bytes());
        let piece = Piece { offset: self.end as u64, bytes };
        self.end += size;
        Some((Arc::clone(&self.file), Arc::new(vec![piece])))
    }

    /// Adds all logs of this lap to the files of a sync, and begins the next lap. Nothing may be
    /// recorded unless that sync succeeds.
    pub(crate) fn checkpoint(&mut self, synced: &mut Vec<Written>) {
        for file in std::mem::take(&mut self.covered).values().filter_map(Weak::upgrade) {
            if !synced.iter().any(|(other, _)| Arc::ptr_eq(other, &file)) {
                synced.push((file, Arc::default()));
            }
        }
        (self.lap, self.end) = (self.lap.wrapping_add(1), 0);
    }
}

/// Makes durable in the logs of a directory what its journal has, and removes the journal.
pub(crate) fn replay(directory: &Path) -> io::Result<()> {
    let path = directory.join(NAME);
    let bytes = match fs::read(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        read => read?,
    };
    let mut logs: BTreeMap<String, Option<File>> = BTreeMap::new();
    for record in last_lap(&bytes) {
        let mut from = Reader::new(record);
        while let Ok((name, offset, piece)) = next_piece(&mut from) {
            if !logs.contains_key(&name) {
                logs.insert(name.clone(), open_log(directory, &name)?);
            }
            logs[&name].iter().try_for_each(|file| write_whole(file, offset, piece))?;
        }
    }
    logs.values().flatten().try_for_each(File::sync_data)?;
    fs::remove_file(&path)?;
    sync_directory(directory)
}

/// The pieces of each record, up to the first one that is torn or of another lap.
fn last_lap(mut bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut first_lap = None;
    std::iter::from_fn(move || {
        let (crc, checked) = bytes.split_first_chunk()?;
        let (length, rest) = checked.split_first_chunk()?;
        let (record, rest) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
        let (lap, pieces) = record.split_first_chunk::<8>()?;
        let is_whole = crc32c::crc32c(&checked[..4 + record.len()]) == u32::from_le_bytes(*crc);
        bytes = rest;
        (is_whole && first_lap.get_or_insert(*lap) == lap).then_some(pieces)
    })
}

fn next_piece<'b>(from: &mut Reader<'b>) -> Result<(String, u64, &'b [u8]), WireError> {
    Ok((from.text()?, from.u64()?, from.bytes()?))
}

/// `None`: it was removed since, or it is no log of this directory.
fn open_log(directory: &Path, name: &str) -> io::Result<Option<File>> {
    if !name.ends_with(Log::SUFFIX) || name.contains(std::path::is_separator) {
        return Ok(None);
    }
    match OpenOptions::new().write(true).open(directory.join(name)) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        opened => opened.map(Some),
    }
}
