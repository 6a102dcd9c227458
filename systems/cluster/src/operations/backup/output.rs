//! A backup that is being written.
//!
//! Each backup has a temporary file of its own beside its destination, which it locks until it
//! ends. A temporary file without a lock was therefore abandoned, and any later backup to the same
//! directory removes it.

use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind, Seek};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use tempfile::NamedTempFile;

const PREFIX: &str = ".squall-backup-";
const SUFFIX: &str = ".part";
const RANDOM_CHARS: usize = 12;
/// Another backup may remove a new file before it is locked. After this many files, a backup fails.
const ATTEMPTS_MAX: usize = 8;

/// The temporary file of a backup. It is removed on drop, unless it has been published.
#[derive(Debug)]
pub struct BackupOutput {
    temporary: NamedTempFile,
    destination: PathBuf,
}

impl BackupOutput {
    /// Creates a temporary file beside `destination`, and removes the abandoned ones there.
    ///
    /// # Errors
    /// Fails if the directory cannot be written.
    pub fn create(destination: &Path) -> io::Result<Self> {
        let directory = parent_directory(destination);
        remove_abandoned_files(directory);

        let mut builder = tempfile::Builder::new();
        builder.prefix(PREFIX).suffix(SUFFIX).rand_bytes(RANDOM_CHARS);
        let create = |path: &Path| File::create_new(path);
        for _ in 0..ATTEMPTS_MAX {
            let temporary = builder.make_in(directory, create)?;
            // Where files cannot be locked, no backup considers them abandoned.
            let is_taken = matches!(temporary.as_file().try_lock(), Err(TryLockError::WouldBlock));
            if !is_taken && temporary.as_file().metadata()?.nlink() > 0 {
                return Ok(Self { temporary, destination: destination.to_owned() });
            }
        }
        Err(io::Error::other("other backups keep removing the temporary file"))
    }

    /// Returns the file to write to.
    #[must_use]
    pub fn file(&self) -> &File {
        self.temporary.as_file()
    }

    /// Makes the contents durable, and returns the file, positioned to read them back.
    ///
    /// # Errors
    /// Fails if the disk does.
    pub fn sync_and_rewind(&self) -> io::Result<&File> {
        let mut file = self.file();
        file.sync_all()?;
        evict_from_cache(file);
        file.rewind().map(|()| file)
    }

    /// Renames the file to its destination. Call [`BackupOutput::sync_name`] afterwards.
    ///
    /// # Errors
    /// Fails with [`ErrorKind::AlreadyExists`] if the destination exists, unless it `may_replace`.
    pub fn publish(self, may_replace: bool) -> io::Result<()> {
        let Self { temporary, destination } = self;
        if may_replace {
            return temporary.persist(destination).map(drop).map_err(io::Error::from);
        }

        let Err(refused) = temporary.persist_noclobber(&destination) else { return Ok(()) };
        match refused.error.kind() {
            // Some file systems have neither an exclusive rename nor hard links.
            ErrorKind::Unsupported | ErrorKind::PermissionDenied => {
                if destination.symlink_metadata().is_ok() {
                    return Err(ErrorKind::AlreadyExists.into());
                }
                refused.file.persist(destination).map(drop).map_err(io::Error::from)
            }
            _ => Err(refused.error),
        }
    }

    /// Makes the name of a published backup durable.
    ///
    /// # Errors
    /// Fails if the disk does.
    pub fn sync_name(destination: &Path) -> io::Result<()> {
        super::sync_directory(parent_directory(destination))
    }

    pub(super) fn destination(&self) -> &Path {
        &self.destination
    }
}

fn parent_directory(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Removes the temporary files of backups that were killed. One that remains blocks nothing.
fn remove_abandoned_files(directory: &Path) {
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        let name = entry.file_name();
        let random = name.to_str().and_then(|name| name.strip_prefix(PREFIX)?.strip_suffix(SUFFIX));
        let is_temporary = random.is_some_and(|random| random.len() == RANDOM_CHARS)
            && entry.file_type().is_ok_and(|kind| kind.is_file());

        // NFS grants an exclusive lock only on a file that is open for writing.
        if is_temporary
            && let Ok(file) = File::options().write(true).open(entry.path())
            && file.try_lock().is_ok()
        {
            fs::remove_file(entry.path()).ok();
        }
    }
}

/// Asks the kernel to serve the next reads of a synced file from the disk.
#[cfg(target_os = "linux")]
fn evict_from_cache(file: &File) {
    rustix::fs::fadvise(file, 0, None, rustix::fs::Advice::DontNeed).ok();
}

#[cfg(not(target_os = "linux"))]
const fn evict_from_cache(_: &File) {}
