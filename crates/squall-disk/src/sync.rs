//! What a sync writes, and how it makes that durable.

use std::fs::File;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::thread;

use squall_node::DiskError;

use crate::file::{failed, sync_directory};
use crate::removed::Removed;

#[derive(Debug)]
pub(crate) struct Piece {
    pub(crate) offset: u64,
    pub(crate) bytes: Vec<u8>,
}

/// A file, and what is to be written into it.
pub(crate) type Written = (Arc<File>, Arc<Vec<Piece>>);

/// A sync to be carried out, on any thread.
#[derive(Debug)]
pub struct SyncJob {
    pub(crate) files: Vec<Written>,
    /// Logs that are only written: the journal among the `files` has the same pieces.
    pub(crate) journaled: Vec<Written>,
    /// Its names have changed.
    pub(crate) directory: Option<PathBuf>,
    pub(crate) path: PathBuf,
    pub(crate) must_fail: bool,
    pub(crate) only_writes: bool,
    /// Files that go with this.
    pub(crate) removed: Vec<Arc<Removed>>,
}

/// Maximum bytes that a disk takes as fast as a few.
const SHORT_JOB_BYTES: usize = 64 << 10;

impl SyncJob {
    /// Whether it takes no longer than any sync must: it writes little, to one file.
    #[must_use]
    pub fn is_short(&self) -> bool {
        let pieces = self.files.iter().flat_map(|(_, pieces)| pieces.iter());
        let bytes: usize = pieces.map(|piece| piece.bytes.len()).sum();
        let others = self.directory.is_some() || !self.removed.is_empty();
        self.files.len() <= 1 && bytes <= SHORT_JOB_BYTES && !others
    }

    /// Writes and syncs.
    ///
    /// # Errors
    /// [`DiskError::Failed`]: nobody knows what is on the disk.
    pub fn run(self) -> Result<(), DiskError> {
        self.sync()
    }

    /// Does the same. Files that nobody needs any more go when this is dropped, which takes a
    /// while: whoever waits for the outcome should be told before.
    ///
    /// # Errors
    /// As [`SyncJob::run`].
    pub fn sync(&self) -> Result<(), DiskError> {
        let run = || -> io::Result<()> {
            if self.must_fail {
                return Err(io::Error::other("not all files can be synced"));
            }
            self.journaled.iter().try_for_each(write_pieces)?;
            if self.only_writes {
                return self.files.iter().try_for_each(write_pieces);
            }
            sync_files(&self.files)?;
            self.directory.as_deref().map_or(Ok(()), sync_directory)
        };
        run().map_err(|error| failed(&self.path, &error))
    }
}

/// Files that are synced at the same time: a disk carries out their syncs together, which takes a
/// third of the time that it needs for one after the other.
const SYNCED_TOGETHER: usize = 12;

/// Writes and syncs each file. No order is promised between files.
fn sync_files(files: &[Written]) -> io::Result<()> {
    let each = |files: &[Written]| -> io::Result<()> {
        for written in files {
            write_pieces(written)?;
            written.0.sync_data()?;
        }
        Ok(())
    };
    let (mine, others) = files.split_at(files.len().div_ceil(SYNCED_TOGETHER));
    thread::scope(|scope| {
        let (mut outcome, mut workers) = (Ok(()), Vec::new());
        for part in others.chunks(mine.len().max(1)) {
            match thread::Builder::new().spawn_scoped(scope, move || each(part)) {
                Ok(worker) => workers.push(worker),
                // The machine gives no more threads.
                Err(_) => outcome = outcome.and(each(part)),
            }
        }
        outcome = outcome.and(each(mine));
        for worker in workers {
            let panicked = || Err(io::Error::other("a sync has panicked"));
            outcome = outcome.and(worker.join().unwrap_or_else(|_| panicked()));
        }
        outcome
    })
}

fn write_pieces((file, pieces): &Written) -> io::Result<()> {
    pieces.iter().try_for_each(|piece| write_whole(file, piece.offset, &piece.bytes))
}

#[cfg(unix)]
pub(crate) fn write_whole(file: &File, offset: u64, bytes: &[u8]) -> io::Result<()> {
    std::os::unix::fs::FileExt::write_all_at(file, bytes, offset)
}

#[cfg(not(unix))]
pub(crate) fn write_whole(mut file: &File, offset: u64, bytes: &[u8]) -> io::Result<()> {
    use std::io::{Seek, Write};
    file.seek(io::SeekFrom::Start(offset))?;
    file.write_all(bytes)
}
