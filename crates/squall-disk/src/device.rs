//! The interface between a store and the underlying storage.

use squall_node::DiskError;

/// The sector size. Writes are split at sector boundaries, and a power loss keeps or drops each
/// part independently.
pub const SECTOR_BYTES: u64 = 4096;

/// A file handle that is valid for the lifetime of its device. IDs are never reused, even if a
/// removed file is created again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FileId(pub(crate) u32);

impl FileId {
    pub(crate) fn new(index: usize) -> Self {
        Self(u32::try_from(index).expect("fewer than 2^32 files"))
    }

    pub(crate) const fn index(self) -> usize {
        self.0 as usize
    }
}

/// Identifies a sync in progress and the changes that it covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SyncMark(pub(crate) u64);

/// A flat directory of named files.
///
/// - A write, creation or removal is visible immediately, and becomes durable once a later sync
///   completes. Until then, all, part or none of it may survive a power loss.
/// - A sync has separate begin and end calls, so that time can pass, or power can fail, between
///   them.
/// - Unwritten bytes within a file's length read as zeros.
pub trait Device {
    /// Notifies the device that the process using it has restarted.
    fn restart(&mut self) {}

    /// Returns whether reads may return data from an earlier incarnation that is neither on disk
    /// nor waiting for a sync.
    ///
    /// This happens after a failed sync, when the page cache marks the lost pages as clean; only
    /// rewriting them gets them to disk. Returns `false` once a sync has succeeded in this
    /// incarnation.
    fn may_show_lost(&self) -> bool {
        false
    }

    /// Rewrites a file's directory entry, which an earlier incarnation may have failed to make
    /// durable. It becomes durable with the next sync that begins.
    ///
    /// # Errors
    /// Returns [`DiskError::Failed`] on an I/O error.
    fn renew_name(&mut self, _file: FileId) -> Result<(), DiskError> {
        Ok(())
    }

    /// Returns the names of all files in ascending order.
    ///
    /// # Errors
    /// Returns [`DiskError::Failed`] on an I/O error.
    fn names(&mut self) -> Result<Vec<String>, DiskError>;

    /// Opens a file, creating it if it does not exist.
    ///
    /// # Errors
    /// Returns [`DiskError::Full`] if there is no space, or [`DiskError::Failed`] on an I/O error.
    fn open(&mut self, name: &str) -> Result<FileId, DiskError>;

    /// Removes a file.
    ///
    /// # Errors
    /// Returns [`DiskError::Failed`] on an I/O error.
    fn remove(&mut self, file: FileId) -> Result<(), DiskError>;

    /// Returns the length of a file.
    ///
    /// # Errors
    /// Returns [`DiskError::Failed`] on an I/O error.
    fn len(&mut self, file: FileId) -> Result<u64, DiskError>;

    /// Reads from `offset` into `into`. Returns the number of bytes read, which is 0 only at the
    /// end of the file.
    ///
    /// # Errors
    /// Returns [`DiskError::Failed`] on an I/O error.
    fn read_at(&mut self, file: FileId, offset: u64, into: &mut [u8]) -> Result<usize, DiskError>;

    /// Writes all of `bytes` at `offset`. A failed write has no visible effect.
    ///
    /// # Errors
    /// Returns [`DiskError::Full`] if the file cannot grow, or [`DiskError::Failed`] on an I/O
    /// error.
    fn write_at(&mut self, file: FileId, offset: u64, bytes: &[u8]) -> Result<(), DiskError>;

    /// Begins a sync of everything that has been issued so far.
    fn begin_sync(&mut self) -> SyncMark;

    /// Ends a sync, which makes the changes that it covers durable.
    ///
    /// # Errors
    /// Returns [`DiskError::Failed`] if the changes may be lost, although they stay readable. A
    /// later successful sync does not cover them, because the lost pages may be marked clean.
    fn end_sync(&mut self, mark: SyncMark) -> Result<(), DiskError>;

    /// Returns whether any change is not yet covered by a finished sync.
    fn is_dirty(&self) -> bool;

    /// Returns whether only the reserve for short writes is left.
    fn is_nearly_full(&mut self) -> bool {
        false
    }

    /// Returns the space, including the reserve, that would be left after writing `headroom` bytes.
    /// Returns `None` if the device cannot tell.
    fn free_bytes(&mut self, _headroom: u64) -> Option<u64> {
        None
    }

    /// Stores a hint for the next incarnation, replacing the previous one. The hint is never
    /// synced: it survives a kill, but a power loss may leave an older one or none.
    fn leave(&mut self, _remark: &dyn Fn() -> String) {}

    /// Returns the hint stored by [`Device::leave`], if any.
    fn left(&mut self) -> Option<String> {
        None
    }
}

/// Fills `into` from `offset`. Returns the number of bytes read, which falls short only at the end
/// of the file.
pub(crate) fn read_full<D: Device>(
    device: &mut D,
    file: FileId,
    offset: u64,
    into: &mut [u8],
) -> Result<usize, DiskError> {
    let mut read = 0;
    while read < into.len() {
        match device.read_at(file, offset + read as u64, &mut into[read..])? {
            0 => break,
            count => read += count,
        }
    }
    Ok(read)
}
