//! A lock that gives one process exclusive use of a directory.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Write};
use std::path::Path;

use crate::file::name_file;

/// The name of the lock file. No store uses this name for data.
const FILE_NAME: &str = "LOCK";
/// The prefix of the lock file's contents.
const HOLDER_PREFIX: &str = "process ";

/// An exclusive lock on a directory. It is released on drop, or when the process exits for any
/// reason.
#[derive(Debug)]
pub struct DirectoryLock {
    _file: File,
}

/// The reason why a directory could not be locked.
#[derive(Debug)]
pub enum LockError {
    /// Another process holds the lock. The string is the contents of the lock file.
    Taken(String),
    /// The directory contains the named file, which no store has created.
    Foreign(String),
    /// The directory cannot be read or written.
    Io(io::Error),
}

impl DirectoryLock {
    /// Locks a directory, creating it if necessary.
    ///
    /// # Errors
    /// Returns a [`LockError`], leaving the directory unchanged.
    pub fn acquire(directory: &Path) -> Result<Self, LockError> {
        crate::file::create_dir_durably(directory).map_err(LockError::Io)?;
        let path = directory.join(FILE_NAME);
        if let Some(name) = find_foreign_file(directory).map_err(LockError::Io)? {
            return Err(LockError::Foreign(name));
        }
        let mut options = OpenOptions::new();
        let file = options.read(true).write(true).create(true).truncate(false).open(&path);
        let mut file = file.map_err(lock_file_error)?;
        check_locked(file.try_lock(), &path)?;
        let mut write = || -> io::Result<()> {
            file.set_len(0)?;
            writeln!(file, "{HOLDER_PREFIX}{}", std::process::id())
        };
        match write() {
            // The contents only improve an error message, and a node must start on a full disk.
            Err(error) if !crate::space::is_out_of_space(&error) => Err(lock_file_error(error)),
            _ => Ok(Self { _file: file }),
        }
    }

    /// Keeps nodes from starting in an existing directory, without writing to it.
    ///
    /// # Errors
    /// Fails if a node is running there, or the lock file cannot be read.
    pub fn acquire_shared(directory: &Path) -> Result<Self, LockError> {
        let path = directory.join(FILE_NAME);
        let file = File::open(&path).map_err(lock_file_error)?;
        check_locked(file.try_lock_shared(), &path)?;
        Ok(Self { _file: file })
    }
}

fn check_locked(outcome: Result<(), TryLockError>, path: &Path) -> Result<(), LockError> {
    outcome.map_err(|error| match error {
        TryLockError::WouldBlock => {
            LockError::Taken(fs::read_to_string(path).unwrap_or_default().trim().to_owned())
        }
        TryLockError::Error(error) => lock_file_error(error),
    })
}

fn lock_file_error(error: io::Error) -> LockError {
    LockError::Io(name_file(FILE_NAME, &error))
}

/// Returns the name of a file that shows that the directory belongs to another program. A directory
/// with our lock file is ours, whatever else it contains.
fn find_foreign_file(directory: &Path) -> io::Result<Option<String>> {
    match fs::read(directory.join(FILE_NAME)) {
        Ok(text) if text.is_empty() || text.starts_with(HOLDER_PREFIX.as_bytes()) => {
            return Ok(None);
        }
        Ok(_) => return Ok(Some(FILE_NAME.to_owned())),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        Err(error) => return Err(name_file(FILE_NAME, &error)),
    }
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        // Ignore dotfiles, which operating systems create in any directory.
        if entry.file_type()?.is_file() && !name.starts_with('.') {
            return Ok(Some(name));
        }
    }
    Ok(None)
}
