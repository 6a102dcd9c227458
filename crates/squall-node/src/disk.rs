//! The disk operations available to a node. Devices and file formats are implemented elsewhere.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

/// The number of writes that a node has made in this incarnation. A kill without power loss can
/// leave unsynced writes from the previous incarnation; these count as position 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Position(pub u64);

/// Maximum number of bytes that one read returns. A longer range takes several reads.
pub const READ_BYTES_MAX: usize = 1 << 20;

/// One record of a log. `append` assigns consecutive values of `index`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Record<'r> {
    /// The index in the log, starting at 1.
    pub index: u64,
    /// A node-defined number, such as a Raft term; 0 if unused.
    pub term: u64,
    /// A node-defined tag.
    pub kind: u8,
    /// The contents of the record.
    pub payload: &'r [u8],
}

/// The index range of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// The index of the first retained record.
    pub first: u64,
    /// The index that the next record will get; equal to `first` if the log is empty.
    pub next: u64,
}

/// An error from a disk operation. The variant indicates the state of the data, and thus what the
/// node may do next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiskError {
    /// The disk is full and nothing was changed. The node can keep running and reject the request.
    Full,
    /// Data that was once durable is corrupt. This is never treated as an empty disk.
    Corrupt(String),
    /// The device failed. The latest writes may or may not be on disk, so the node must stop.
    Failed(String),
    /// The range has been compacted or was never written.
    OutOfRange,
}

impl fmt::Display for DiskError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Full => f.write_str("no space left; nothing was changed"),
            Self::Corrupt(what) => write!(f, "damaged data: {what}"),
            Self::Failed(what) => write!(f, "the device failed: {what}"),
            Self::OutOfRange => f.write_str("no such records"),
        }
    }
}

impl core::error::Error for DiskError {}

/// The files of one node: *cells*, which hold one small value that is replaced atomically, and
/// *logs*, which hold numbered records. Names are short and consist of `[a-z0-9-]`.
///
/// Writes are immediately visible to reads, and durable after the next sync that covers them. The
/// runtime syncs; a node never does. Any subset of the unsynced writes may survive a power loss,
/// but a cell holds either its old or its new value, and a log ends before its first hole.
pub trait Disk {
    /// Replaces the value of a cell.
    ///
    /// # Errors
    /// On [`DiskError::Full`], the old value is unchanged. See the variants for other errors.
    fn put(&mut self, cell: &str, value: &[u8]) -> Result<(), DiskError>;

    /// Reads the value of a cell, or returns `None` if it was never written.
    ///
    /// # Errors
    /// Returns [`DiskError::Corrupt`] if the cell was written but no valid copy remains.
    fn get(&mut self, cell: &str) -> Result<Option<Vec<u8>>, DiskError>;

    /// Appends a record and returns its index.
    ///
    /// # Errors
    /// On [`DiskError::Full`], the log is unchanged. See the variants for other errors.
    fn append(&mut self, log: &str, term: u64, kind: u8, payload: &[u8]) -> Result<u64, DiskError>;

    /// Removes the record at `index` and all later records.
    ///
    /// # Errors
    /// See the variants of [`DiskError`].
    fn truncate_from(&mut self, log: &str, index: u64) -> Result<(), DiskError>;

    /// Discards all records up to and including `index`.
    ///
    /// # Errors
    /// See the variants of [`DiskError`].
    fn compact(&mut self, log: &str, index: u64) -> Result<(), DiskError>;

    /// Returns the index range of a log.
    ///
    /// # Errors
    /// Returns [`DiskError::Corrupt`] if the range can no longer be determined.
    fn bounds(&mut self, log: &str) -> Result<Bounds, DiskError>;

    /// Passes the records in `from..upto` to `sink`, stopping early at [`READ_BYTES_MAX`], and
    /// returns the index after the last one read. Reads at least one record if the range is not
    /// empty.
    ///
    /// # Errors
    /// Returns [`DiskError::OutOfRange`] if `from` is not in the log.
    fn read(
        &mut self,
        log: &str,
        from: u64,
        upto: u64,
        sink: &mut dyn FnMut(Record<'_>),
    ) -> Result<u64, DiskError>;

    /// Returns `true` if some writes are not yet covered by a completed sync.
    fn is_dirty(&self) -> bool;

    /// Returns `true` if only the reserve for short writes is left. The node should then apply
    /// backpressure, if it can, before writes fail with [`DiskError::Full`].
    fn is_nearly_full(&mut self) -> bool {
        false
    }

    /// Declares how much the node must be able to append to a log in order to free space, such as
    /// the size of its next snapshot. The disk is nearly full once only that is left.
    fn set_headroom(&mut self, _log: &str, _bytes: u64) {}

    /// Returns the free space beyond the headroom of all logs, or `None` if it is unknown.
    fn free_bytes(&mut self) -> Option<u64> {
        None
    }

    /// Declares that the records now in a log will be compacted, so that the disk can store later
    /// ones apart and then release all of their space.
    fn prepare_compaction(&mut self, _log: &str) {}
}

/// A placeholder for nodes without a disk: every write fails, and every read finds nothing.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoDisk;

impl NoDisk {
    fn no_disk_error<T>() -> Result<T, DiskError> {
        Err(DiskError::Failed(String::from("this node was given no disk")))
    }
}

impl Disk for NoDisk {
    fn put(&mut self, _cell: &str, _value: &[u8]) -> Result<(), DiskError> {
        Self::no_disk_error()
    }

    fn get(&mut self, _cell: &str) -> Result<Option<Vec<u8>>, DiskError> {
        Ok(None)
    }

    fn append(&mut self, _: &str, _: u64, _: u8, _: &[u8]) -> Result<u64, DiskError> {
        Self::no_disk_error()
    }

    fn truncate_from(&mut self, _log: &str, _index: u64) -> Result<(), DiskError> {
        Self::no_disk_error()
    }

    fn compact(&mut self, _log: &str, _index: u64) -> Result<(), DiskError> {
        Self::no_disk_error()
    }

    fn bounds(&mut self, _log: &str) -> Result<Bounds, DiskError> {
        Ok(Bounds { first: 1, next: 1 })
    }

    fn read(
        &mut self,
        _log: &str,
        _from: u64,
        _upto: u64,
        _sink: &mut dyn FnMut(Record<'_>),
    ) -> Result<u64, DiskError> {
        Err(DiskError::OutOfRange)
    }

    fn is_dirty(&self) -> bool {
        false
    }
}
