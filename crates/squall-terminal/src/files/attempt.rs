//! Runs another tool's installation or build so that it can be repeated after any interruption.
//!
//! npm, pip and Go all take some of their own partial results for complete ones. A state file
//! therefore records the start of each attempt, and the results of an unfinished one are removed.
//! The file is also the attempt's lock. It is empty between attempts.

use std::fs::{File, TryLockError};
use std::io::{self, ErrorKind, Write};
use std::path::Path;
use std::thread;
use std::time::{Duration, SystemTime};

use crate::out::print_stderr;
use crate::stop;

/// The lock is polled, because Ctrl-C would not end a blocking wait.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// A longer wait for the lock is reported.
const SILENT_POLLS_MAX: u64 = 250;

/// Calls `work`, after any other attempt with the same `state_file` has ended.
///
/// `undo` must remove the partial results of an attempt that started at the given time. It is
/// called after `work` fails, and before `work` if the previous attempt was killed.
///
/// `work` gets the locked file, positioned at its end. A child that has it as its standard input
/// holds the lock even if it outlives squall.
///
/// # Errors
/// If `work` or `undo` fails, if the state file cannot be written, or if Ctrl-C ends the wait.
pub fn attempt<T, E: From<io::Error>>(
    state_file: &Path,
    undo: &dyn Fn(SystemTime) -> io::Result<()>,
    work: impl FnOnce(&File) -> Result<T, E>,
) -> Result<T, E> {
    let (file, start) = begin(state_file, undo).map_err(|error| {
        io::Error::new(error.kind(), format!("{}: {error}", state_file.display()))
    })?;

    let result = work(&file);
    if result.is_ok() {
        file.set_len(0)?;
        // A daemon that the tool has started must not keep the lock.
        file.unlock().ok();
    } else if undo(start).is_ok() {
        file.set_len(0).ok();
    }
    result
}

/// Returns the locked state file, and the current time by the clock of its file system.
fn begin(
    state_file: &Path,
    undo: &dyn Fn(SystemTime) -> io::Result<()>,
) -> io::Result<(File, SystemTime)> {
    let mut file = File::options().read(true).append(true).create(true).open(state_file)?;

    // On a file system without locks, the attempt runs unlocked.
    let mut polls = 0;
    while let Err(TryLockError::WouldBlock) = file.try_lock() {
        if stop::is_requested() {
            return Err(ErrorKind::Interrupted.into());
        }
        polls += 1;
        if polls == SILENT_POLLS_MAX {
            let name = state_file.display();
            print_stderr(&format!("squall: waiting for the process that has locked {name}"));
        }
        thread::sleep(POLL_INTERVAL);
    }

    let previous = file.metadata()?;
    if previous.len() > 0 {
        undo(previous.modified()?)?;
    }

    file.write_all(b"started\n")?;
    let start = file.metadata()?.modified()?;
    Ok((file, start))
}
