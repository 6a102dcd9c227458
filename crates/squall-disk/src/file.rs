//! A device backed by real files in one directory.

mod allocation;

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use squall_node::DiskError;

use crate::device::{Device, FileId, SyncMark};
use crate::journal::{self, Journal};
use crate::log::Log;
use crate::names::{RENAME_SUFFIX, list_store_files};
use crate::removal::RemovalQueue;
use crate::space::{
    Spare, available_bytes, is_out_of_descriptors, is_out_of_space, preallocate_range,
};
use crate::sync::{FileWrites, PendingWrite, SyncJob, push_pending_write, write_all_at};

/// The file written by [`Device::leave`]: `crc32c u32 · length u32 · text`.
const HINT_FILE: &str = "DURABLE";
/// The free space is measured again after this many syncs, since other programs change it too.
const SYNCS_PER_MEASUREMENT: u64 = 64;
/// A journal is created once a single sync covers this many logs. One Raft group has fewer.
const JOURNALED_LOGS_MIN: usize = 3;

/// A directory of real files. It lists only those of cells and logs.
///
/// Writes are buffered in memory until a sync. The sync writes each contiguous range at once, then
/// calls `fdatasync` on each file, and `fsync` on the directory if its entries have changed. A
/// killed process therefore loses what a power loss could, none of which was acknowledged. When
/// many logs are written together, a single journal is synced instead.
///
/// A sync can run on another thread. Take it with [`FileDevice::take_sync_job`] after
/// [`Device::begin_sync`], and pass its result to [`FileDevice::set_sync_result`] before
/// [`Device::end_sync`].
///
/// There is no way to know whether an earlier incarnation synced its writes, so a non-empty
/// directory starts out dirty, and the first sync covers all of its files. That alone is not
/// enough: after a failed sync, the page cache holds data that no later sync will write. See
/// [`Device::may_show_lost`].
#[derive(Debug)]
pub struct FileDevice {
    directory: PathBuf,
    /// Kept open, so that a sync needs no free descriptor.
    directory_handle: Arc<File>,
    files: Vec<OpenFile>,
    removals: RemovalQueue,
    journal: Option<Journal>,
    /// False once creating a journal has been attempted, or a sync has failed.
    may_begin_journal: bool,
    /// Whether the sync in progress writes to the journal.
    is_journaling: bool,
    /// See [`FileDevice::request_checkpoint`].
    wants_checkpoint: bool,
    names_changed: bool,
    /// Whether the files of an earlier incarnation still need a sync.
    needs_initial_sync: bool,
    /// The hint file, which is never synced.
    hint_file: Option<File>,
    /// The current sync, until [`FileDevice::take_sync_job`] takes it.
    pending_sync: Option<SyncJob>,
    /// The result passed to [`FileDevice::set_sync_result`].
    sync_result: Option<Result<(), DiskError>>,
    spare: Arc<Spare>,
    /// The free space on the file system when it was last measured.
    available: u64,
    /// The bytes accepted since the last sync began, and those that it is writing.
    unwritten_bytes: [u64; 2],
    sync_count: u64,
    /// The number of the sync that is made to fail, for tests.
    failing_sync: Option<u64>,
    /// See [`FileDevice::without_fsync`].
    skips_fsync: bool,
}

/// An open file. Reads see the bytes on disk, overlaid by `in_flight_writes`, `journaled` and
/// `pending_writes`.
#[derive(Debug)]
struct OpenFile {
    name: Arc<str>,
    /// `None` once the file is removed, since an open handle would keep its space allocated.
    file: Option<Arc<File>>,
    length: u64,
    reserved: u64,
    is_log: bool,
    pending_writes: Vec<PendingWrite>,
    /// The pieces that are in the journal, and are written to this file at the next checkpoint.
    journaled: Vec<PendingWrite>,
    in_flight_writes: Arc<Vec<PendingWrite>>,
}

impl FileDevice {
    /// Opens a directory as a device, creating it if necessary.
    ///
    /// # Errors
    /// Fails if the directory cannot be read or created.
    pub fn open(directory: &Path) -> Result<Self, DiskError> {
        create_dir_durably(directory).map_err(|error| io_error(directory, &error))?;
        let handle = File::open(directory).map_err(|error| io_error(directory, &error))?;
        let mut device = Self {
            directory: directory.to_owned(),
            directory_handle: Arc::new(handle),
            files: Vec::new(),
            removals: RemovalQueue::default(),
            journal: None,
            may_begin_journal: true,
            is_journaling: false,
            wants_checkpoint: false,
            names_changed: false,
            needs_initial_sync: false,
            hint_file: None,
            pending_sync: None,
            sync_result: None,
            spare: Arc::new(Spare::new(directory)),
            available: available_bytes(directory),
            unwritten_bytes: [0; 2],
            sync_count: 0,
            failing_sync: None,
            skips_fsync: false,
        };
        device.restore_file_names()?;
        let replayed = match journal::replay(directory) {
            Err(error) if is_out_of_space(&error) && device.spare.release() => {
                journal::replay(directory)
            }
            replayed => replayed,
        };
        replayed.map_err(|error| journal::disk_error(directory, &error))?;
        device.needs_initial_sync = !device.names()?.is_empty();
        Ok(device)
    }

    /// Makes syncs write without flushing to disk. The data then survives a kill but not a power
    /// loss, which is enough for nodes whose faults are simulated.
    #[must_use]
    pub const fn without_fsync(mut self) -> Self {
        self.skips_fsync = true;
        self
    }

    /// Makes the sync with this number fail, counting from 1. Used to test error handling.
    pub const fn fail_sync(&mut self, number: u64) {
        self.failing_sync = Some(number);
    }

    /// Makes the next sync write the logs themselves, so that they are complete without the
    /// journal.
    pub const fn request_checkpoint(&mut self) {
        self.wants_checkpoint = true;
    }

    /// Takes the sync that has begun, so that it can run on another thread.
    pub const fn take_sync_job(&mut self) -> Option<SyncJob> {
        self.pending_sync.take()
    }

    /// Records the result of the sync taken with [`FileDevice::take_sync_job`].
    pub fn set_sync_result(&mut self, outcome: Result<(), DiskError>) {
        self.sync_result = Some(outcome);
    }

    /// Restores the names of files whose renaming was interrupted by a crash.
    fn restore_file_names(&mut self) -> Result<(), DiskError> {
        for name in self.names()? {
            let Some(original) = name.strip_suffix(RENAME_SUFFIX) else { continue };
            let (from, to) = (self.directory.join(&name), self.directory.join(original));
            // If both names exist, they refer to the same file.
            let done = if to.exists() { fs::remove_file(&from) } else { fs::rename(&from, &to) };
            done.map_err(|error| io_error(&from, &error))?;
            self.names_changed = true;
        }
        Ok(())
    }

    /// Collects everything that a sync starting now must cover.
    fn build_sync_job(&mut self) -> SyncJob {
        let mut failure = (self.failing_sync == Some(self.sync_count))
            .then(|| io_error(&self.directory, &io::Error::other("some files cannot be synced")));
        if self.needs_initial_sync {
            // Fail the sync if a file cannot be included, so that it does not count as durable.
            let opened = self
                .names()
                .and_then(|names| names.iter().try_for_each(|name| self.open(name).map(drop)));
            failure = failure.or(opened.err());
        }
        let inherited = self.needs_initial_sync;
        let mut has_names = std::mem::take(&mut self.names_changed) || inherited;
        let logs =
            self.files.iter().filter(|handle| handle.is_log && !handle.pending_writes.is_empty());
        let logs: Vec<_> = logs.map(|handle| (&*handle.name, &handle.pending_writes[..])).collect();
        let logs_count = logs.len();
        let wants_checkpoint = std::mem::take(&mut self.wants_checkpoint);
        // The journal cannot record the creation or removal of a file, so those need a checkpoint.
        let journal =
            self.journal.as_mut().filter(|_| !has_names && !wants_checkpoint && logs_count > 0);
        let record = journal.and_then(|journal| journal.encode_record(&logs));
        let is_checkpoint = record.is_none() && (has_names || wants_checkpoint || logs_count > 0);
        if is_checkpoint {
            self.journal.iter_mut().for_each(Journal::begin_next_cycle);
        }
        self.is_journaling = record.is_some();
        let mut files = Vec::from_iter(record);
        for handle in &mut self.files {
            if handle.is_log && !is_checkpoint {
                handle.mark_journaled();
            } else if inherited || !handle.pending_writes.is_empty() || !handle.journaled.is_empty()
            {
                files.extend(handle.take_pending_writes());
            }
        }
        if logs_count >= JOURNALED_LOGS_MIN
            && !inherited
            && std::mem::take(&mut self.may_begin_journal)
            && let Some(zeros) = self.create_journal()
        {
            files.push(zeros);
            has_names = true;
        }
        SyncJob {
            files,
            directory: has_names.then(|| Arc::clone(&self.directory_handle)),
            path: self.directory.clone(),
            failure,
            is_write_only: self.skips_fsync,
            removed: self.removals.take_next_batch(),
            spare: (!self.spare.can_preallocate).then(|| Arc::clone(&self.spare)),
        }
    }

    /// Creates the journal if there is space, and returns the write that initializes it.
    fn create_journal(&mut self) -> Option<FileWrites> {
        if self.measure_space() < 2 * journal::FILE_BYTES as u64 {
            return None;
        }
        let path = self.directory.join(journal::FILE_NAME);
        let file = File::create(&path).and_then(|file| {
            preallocate_range(&file, 0, journal::FILE_BYTES as u64, true)?;
            Ok(file)
        });
        let Ok(file) = file else {
            fs::remove_file(&path).ok();
            return None;
        };
        let (journal, zeros) = Journal::new(crate::direct::open(&path).unwrap_or(file));
        self.journal = Some(journal);
        Some(zeros)
    }
}

impl Device for FileDevice {
    fn may_show_lost(&self) -> bool {
        self.needs_initial_sync
    }

    /// Renames the file and renames it back, since a directory entry is rewritten only if it
    /// changes.
    fn renew_name(&mut self, file: FileId) -> Result<(), DiskError> {
        let path = self.directory.join(&*self.files[file.index()].name);
        let mut other = path.clone().into_os_string();
        other.push(RENAME_SUFFIX);
        let renamed = fs::rename(&path, &other).and_then(|()| fs::rename(&other, &path));
        self.names_changed = true;
        renamed.map_err(|error| io_error(&path, &error))
    }

    fn names(&mut self) -> Result<Vec<String>, DiskError> {
        let removed = self.removals.names();
        let mut names = list_files(&self.directory)?;
        names.retain(|name| !removed.contains(name));
        Ok(names)
    }

    fn open(&mut self, name: &str) -> Result<FileId, DiskError> {
        let is_it = |handle: &OpenFile| handle.file.is_some() && *handle.name == *name;
        if let Some(at) = self.files.iter().position(is_it) {
            return Ok(FileId::new(at));
        }
        let path = self.directory.join(name);
        if self.removals.contains(name) {
            self.removals.remove_now();
        }
        if self.removals.contains(name) {
            return Err(DiskError::Failed(format!(
                "{}: the file is being removed",
                path.display()
            )));
        }
        let is_new = !path.exists();
        let open = || -> io::Result<(File, u64)> {
            let mut options = OpenOptions::new();
            let file = options.read(true).write(true).create(true).truncate(false).open(&path)?;
            let length = file.metadata()?.len();
            Ok((file, length))
        };
        let mut opened = open();
        // Deleting a file frees an inode.
        if opened.as_ref().is_err_and(is_out_of_space) {
            self.removals.remove_now();
            opened = open();
        }
        if opened.as_ref().is_err_and(is_out_of_space) && self.spare.release() {
            opened = open();
        }
        let (file, length) = opened.map_err(|error| {
            let is_full = is_new && (is_out_of_space(&error) || is_out_of_descriptors(&error));
            if is_full { DiskError::Full } else { io_error(&path, &error) }
        })?;
        self.names_changed |= is_new;
        self.files.push(OpenFile {
            name: name.into(),
            file: Some(Arc::new(file)),
            length,
            reserved: length,
            is_log: name.ends_with(Log::SUFFIX),
            pending_writes: Vec::new(),
            journaled: Vec::new(),
            in_flight_writes: Arc::default(),
        });
        Ok(FileId::new(self.files.len() - 1))
    }

    fn remove(&mut self, file: FileId) -> Result<(), DiskError> {
        let handle = &mut self.files[file.index()];
        if let Some(file) = handle.file.take() {
            self.removals.add(&handle.name, self.directory.join(&*handle.name), file);
        }
        (handle.pending_writes, handle.journaled) = (Vec::new(), Vec::new());
        self.names_changed = true;
        Ok(())
    }

    fn len(&mut self, file: FileId) -> Result<u64, DiskError> {
        Ok(self.files[file.index()].length)
    }

    fn read_at(&mut self, file: FileId, offset: u64, into: &mut [u8]) -> Result<usize, DiskError> {
        let handle = &self.files[file.index()];
        let overlay =
            handle.in_flight_writes.iter().chain(&handle.journaled).chain(&handle.pending_writes);
        read_with_overlay(Some(handle.file()?), handle.length, overlay, offset, into)
            .map_err(|error| io_error(&self.directory.join(&*handle.name), &error))
    }

    fn write_at(&mut self, file: FileId, offset: u64, bytes: &[u8]) -> Result<(), DiskError> {
        let end = offset + bytes.len() as u64;
        self.claim_space(file, end, bytes.len() as u64)?;
        let handle = &mut self.files[file.index()];
        handle.length = handle.length.max(end);
        push_pending_write(&mut handle.pending_writes, offset, bytes);
        Ok(())
    }

    fn begin_sync(&mut self) -> SyncMark {
        self.sync_count += 1;
        self.unwritten_bytes = [0, self.unwritten_bytes[0]];
        if self.sync_count.is_multiple_of(SYNCS_PER_MEASUREMENT) {
            self.measure_space();
        }
        self.pending_sync = Some(self.build_sync_job());
        SyncMark(self.sync_count)
    }

    fn end_sync(&mut self, mark: SyncMark) -> Result<(), DiskError> {
        assert!(mark.0 == self.sync_count, "a sync ends before the next one begins");
        let outcome = match (self.sync_result.take(), self.pending_sync.take()) {
            (Some(outcome), _) => outcome,
            (None, Some(job)) => job.run(),
            (None, None) => Err(DiskError::Failed("the outcome of a sync is unknown".to_owned())),
        };
        if outcome.is_ok() {
            (self.needs_initial_sync, self.is_journaling) = (false, false);
            self.unwritten_bytes[1] = 0;
            let written =
                self.files.iter_mut().filter(|handle| !handle.in_flight_writes.is_empty());
            written.for_each(|handle| handle.in_flight_writes = Arc::default());
        } else {
            // After a failed checkpoint, the next incarnation needs the journal unchanged.
            (self.journal, self.may_begin_journal) = (None, false);
        }
        outcome
    }

    fn is_dirty(&self) -> bool {
        let has_pieces = |handle: &OpenFile| {
            !handle.pending_writes.is_empty() || !handle.in_flight_writes.is_empty()
        };
        self.needs_initial_sync
            || self.names_changed
            || self.is_journaling
            || self.files.iter().any(has_pieces)
    }

    fn is_nearly_full(&mut self) -> bool {
        self.free_bytes_beyond(0);
        !self.spare.is_allocated()
    }

    fn free_bytes(&mut self, headroom: u64) -> Option<u64> {
        Some(self.free_bytes_beyond(headroom))
    }

    fn leave(&mut self, hint: &dyn Fn() -> String) {
        if self.hint_file.is_none() {
            let mut options = OpenOptions::new();
            let options = options.write(true).create(true).truncate(false);
            self.hint_file = options.open(self.directory.join(HINT_FILE)).ok();
        }
        let text = hint();
        let length = u32::try_from(text.len()).unwrap_or(0);
        let payload = [&length.to_le_bytes()[..], text.as_bytes()].concat();
        let bytes = [&crc32c::crc32c(&payload).to_le_bytes()[..], &payload].concat();
        // The hint is optional: without it, fewer records are known to be durable.
        self.hint_file.iter().for_each(|file| drop(write_all_at(file, 0, &bytes)));
    }

    fn left(&mut self) -> Option<String> {
        read_hint(&self.directory)
    }
}

/// Returns the hint that [`Device::leave`] has stored in a directory.
pub(crate) fn read_hint(directory: &Path) -> Option<String> {
    let bytes = fs::read(directory.join(HINT_FILE)).ok()?;
    let (crc, payload) = bytes.split_first_chunk()?;
    let (length, text) = payload.split_first_chunk()?;
    let length = u32::from_le_bytes(*length) as usize;
    let is_intact = crc32c::crc32c(payload.get(..4 + length)?) == u32::from_le_bytes(*crc);
    String::from_utf8(text[..length].to_vec()).ok().filter(|_| is_intact)
}

pub(crate) fn list_files(directory: &Path) -> Result<Vec<String>, DiskError> {
    list_store_files(directory).map_err(|error| io_error(directory, &error))
}

/// Reads from a file of `length` bytes, as it will be once the `overlay` has been written to it.
pub(crate) fn read_with_overlay<'w>(
    file: Option<&File>,
    length: u64,
    overlay: impl Iterator<Item = &'w PendingWrite>,
    offset: u64,
    into: &mut [u8],
) -> io::Result<usize> {
    let left = usize::try_from(length.saturating_sub(offset)).unwrap_or(usize::MAX);
    let wanted = into.len().min(left);
    let into = &mut into[..wanted];
    let mut read = 0;
    while let Some(file) = file.filter(|_| read < into.len()) {
        match file.read_at(&mut into[read..], offset + read as u64) {
            Ok(0) => break,
            Ok(count) => read += count,
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    into[read..].fill(0);
    overlay.for_each(|piece| piece.copy_overlap(offset, into));
    Ok(into.len())
}

impl OpenFile {
    /// Records that the waiting pieces are in the journal.
    fn mark_journaled(&mut self) {
        for piece in self.pending_writes.drain(..) {
            push_pending_write(&mut self.journaled, piece.offset, &piece.bytes);
        }
    }

    /// Returns everything that has yet to be written to the file, unless it was removed.
    fn take_pending_writes(&mut self) -> Option<FileWrites> {
        let mut pieces = std::mem::take(&mut self.journaled);
        pieces.append(&mut self.pending_writes);
        self.in_flight_writes = Arc::new(pieces);
        Some(FileWrites {
            name: Arc::clone(&self.name),
            file: Arc::clone(self.file.as_ref()?),
            pieces: Arc::clone(&self.in_flight_writes),
        })
    }

    fn file(&self) -> Result<&Arc<File>, DiskError> {
        let gone = || DiskError::Failed(format!("{} was removed", self.name));
        self.file.as_ref().ok_or_else(gone)
    }
}

impl PendingWrite {
    /// Copies the part of this piece that overlaps `into`, which starts at `offset`.
    fn copy_overlap(&self, offset: u64, into: &mut [u8]) {
        let end = offset + into.len() as u64;
        let (from, upto) = (self.offset, self.offset + self.bytes.len() as u64);
        let (first, last) = (from.max(offset), upto.min(end));
        if first >= last {
            return;
        }
        let index =
            |at: u64, base: u64| usize::try_from(at - base).expect("the offset is within a buffer");
        into[index(first, offset)..index(last, offset)]
            .copy_from_slice(&self.bytes[index(first, from)..index(last, from)]);
    }
}

/// Creates a directory, and makes its entry and those of any new parents durable.
pub(crate) fn create_dir_durably(directory: &Path) -> io::Result<()> {
    let is_new = |path: &&Path| !path.as_os_str().is_empty() && !path.exists();
    let new_count = directory.ancestors().take_while(is_new).count();
    fs::create_dir_all(directory)?;
    // A process that was killed may have created the directory and its parent without a sync.
    for (at, path) in directory.ancestors().take(new_count.max(2)).enumerate() {
        let synced = match path.parent() {
            Some(parent) if parent.as_os_str().is_empty() => sync_directory(Path::new(".")),
            Some(parent) => sync_directory(parent),
            None => Ok(()),
        };
        if at < new_count {
            synced?;
        }
    }
    Ok(())
}

pub(crate) fn io_error(path: &Path, error: &io::Error) -> DiskError {
    DiskError::Failed(format!("{}: {error}", path.display()))
}

/// Adds a file's name to an error that the caller reports for its directory.
pub(crate) fn name_file(name: &str, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{name}: {error}"))
}

/// Makes a directory's entries durable. This is possible only on Unix.
pub(crate) fn sync_directory(directory: &Path) -> io::Result<()> {
    if cfg!(unix) { File::open(directory)?.sync_all() } else { Ok(()) }
}
