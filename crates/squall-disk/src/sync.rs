//! The writes and flushes that make up a sync.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use squall_node::DiskError;

use crate::file::io_error;
use crate::removal::PendingRemoval;
use crate::space::{Spare, is_out_of_space};

#[derive(Debug)]
pub(crate) struct PendingWrite {
    pub(crate) offset: u64,
    pub(crate) bytes: Vec<u8>,
    /// Whether it is written [in whole blocks](crate::direct::write).
    pub(crate) is_direct: bool,
}

/// Appends bytes to a list of pieces, as part of the last one if they continue it.
pub(crate) fn push_pending_write(pieces: &mut Vec<PendingWrite>, offset: u64, bytes: &[u8]) {
    match pieces.last_mut() {
        Some(last) if last.offset + last.bytes.len() as u64 == offset => {
            last.bytes.extend_from_slice(bytes);
        }
        _ => pieces.push(PendingWrite { offset, bytes: bytes.to_vec(), is_direct: false }),
    }
}

/// A file and the pieces to write to it.
#[derive(Debug)]
pub(crate) struct FileWrites {
    pub(crate) name: Arc<str>,
    pub(crate) file: Arc<File>,
    pub(crate) pieces: Arc<Vec<PendingWrite>>,
}

/// A sync that can run on any thread.
#[derive(Debug)]
pub struct SyncJob {
    pub(crate) files: Vec<FileWrites>,
    /// The directory to sync, if its entries have changed.
    pub(crate) directory: Option<Arc<File>>,
    pub(crate) path: PathBuf,
    /// The error that the sync returns without writing anything.
    pub(crate) failure: Option<DiskError>,
    pub(crate) is_write_only: bool,
    /// Files that are deleted when the job is dropped.
    pub(crate) removed: Vec<Arc<PendingRemoval>>,
    /// Present if the writes may find no space, because it could not be preallocated.
    pub(crate) spare: Option<Arc<Spare>>,
}

/// A write that finds no space is retried at this interval. The sync fails after a minute.
const SPACE_RETRY_INTERVAL: Duration = Duration::from_millis(100);
const SPACE_RETRIES_MAX: usize = 600;

/// Writes up to this size take about as long to sync as a tiny one.
const SMALL_JOB_BYTES: usize = 64 << 10;

impl SyncJob {
    /// Returns whether this is a minimal sync: a small write to at most one file.
    #[must_use]
    pub fn is_small(&self) -> bool {
        let pieces = self.files.iter().flat_map(|writes| writes.pieces.iter());
        let bytes: usize = pieces.map(|piece| piece.bytes.len()).sum();
        let others = self.directory.is_some() || !self.removed.is_empty() || self.spare.is_some();
        self.files.len() <= 1 && bytes <= SMALL_JOB_BYTES && !others
    }

    /// Writes and syncs.
    ///
    /// # Errors
    /// Returns [`DiskError::Failed`] on an I/O error. The disk's contents are then unknown.
    pub fn run(self) -> Result<(), DiskError> {
        self.sync()
    }

    /// Writes and syncs without consuming the job. Dropping the job deletes obsolete files, which
    /// is slow, so report the result first.
    ///
    /// # Errors
    /// See [`SyncJob::run`].
    pub fn sync(&self) -> Result<(), DiskError> {
        if let Some(failure) = &self.failure {
            return Err(failure.clone());
        }

        let spare = self.spare.as_deref();
        if self.is_write_only {
            return self.files.iter().try_for_each(|writes| {
                write_patiently(writes, spare).map_err(|error| writes.error(&self.path, &error))
            });
        }
        sync_files(&self.path, &self.files, spare)?;
        let synced = self.directory.as_deref().map_or(Ok(()), File::sync_all);
        synced.map_err(|error| io_error(&self.path, &error))
    }
}

impl FileWrites {
    fn error(&self, directory: &Path, error: &io::Error) -> DiskError {
        io_error(&directory.join(&*self.name), error)
    }
}

/// Maximum number of files synced in parallel. The disk merges their syncs, which is three times as
/// fast as running them in sequence.
const PARALLEL_SYNCS_MAX: usize = 12;

/// Writes and syncs each file, in no particular order.
fn sync_files(
    directory: &Path,
    files: &[FileWrites],
    spare: Option<&Spare>,
) -> Result<(), DiskError> {
    let each = |files: &[FileWrites]| -> Result<(), DiskError> {
        for writes in files {
            let synced = write_patiently(writes, spare).and_then(|()| writes.file.sync_data());
            synced.map_err(|error| writes.error(directory, &error))?;
        }
        Ok(())
    };
    if files.len() <= 1 {
        return each(files);
    }
    let (mine, others) = files.split_at(files.len().div_ceil(PARALLEL_SYNCS_MAX));
    thread::scope(|scope| {
        let (mut outcome, mut workers) = (Ok(()), Vec::new());
        for part in others.chunks(mine.len().max(1)) {
            match thread::Builder::new().spawn_scoped(scope, move || each(part)) {
                Ok(worker) => workers.push(worker),
                // If no thread can be spawned, sync on this one.
                Err(_) => outcome = outcome.and(each(part)),
            }
        }
        outcome = outcome.and(each(mine));
        for worker in workers {
            let panicked = || Err(io_error(directory, &io::Error::other("a sync thread panicked")));
            outcome = outcome.and(worker.join().unwrap_or_else(|_| panicked()));
        }
        outcome
    })
}

/// Waits for space if another program has taken it since the writes were accepted. Unlike a failed
/// flush, a failed write can safely be repeated.
fn write_patiently(writes: &FileWrites, spare: Option<&Spare>) -> io::Result<()> {
    let Some(spare) = spare else { return apply_writes(writes) };
    for _ in 0..SPACE_RETRIES_MAX {
        match apply_writes(writes) {
            Err(error) if is_out_of_space(&error) && spare.release() => {}
            Err(error) if is_out_of_space(&error) => thread::sleep(SPACE_RETRY_INTERVAL),
            done => return done,
        }
    }
    apply_writes(writes)
}

fn apply_writes(FileWrites { file, pieces, .. }: &FileWrites) -> io::Result<()> {
    pieces.iter().try_for_each(|piece| match piece.is_direct {
        true => crate::direct::write(file, piece.offset, &piece.bytes),
        false => write_all_at(file, piece.offset, &piece.bytes),
    })
}

#[cfg(unix)]
pub(crate) fn write_all_at(file: &File, offset: u64, bytes: &[u8]) -> io::Result<()> {
    std::os::unix::fs::FileExt::write_all_at(file, bytes, offset)
}

#[cfg(not(unix))]
pub(crate) fn write_all_at(mut file: &File, offset: u64, bytes: &[u8]) -> io::Result<()> {
    use std::io::{Seek, Write};
    file.seek(io::SeekFrom::Start(offset))?;
    file.write_all(bytes)
}
