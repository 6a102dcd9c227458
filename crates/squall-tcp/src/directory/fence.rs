//! The markers that keep a directory out of service: during a restore, and once a peer has shown it
//! to be the wrong one. Without the latter, the member would serve again after each restart until a
//! peer reached it.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

use crate::options::ServeError;

const FENCE_FILE: &str = "FENCED";
pub(crate) const RESTORE_MARKER: &str = "RESTORING";

/// Marks a directory, and stores the reason.
pub(crate) fn fence_directory(data: &Path, reason: &str) -> io::Result<()> {
    let mut file = File::create(data.join(FENCE_FILE))?;
    writeln!(file, "{reason}")?;
    file.sync_all()?;
    File::open(data)?.sync_all()
}

/// Fails with the stored reason if a directory is marked.
pub(crate) fn check_fence(data: &Path) -> Result<(), ServeError> {
    check_restore_marker(data)?;
    let path = data.join(FENCE_FILE);
    let Ok(reason) = fs::read(&path) else { return Ok(()) };
    Err(ServeError::Foreign(format!(
        "{}. To use this directory anyway, stop those other members for good and delete {}",
        String::from_utf8_lossy(&reason).trim_end(),
        path.display()
    )))
}

/// Fails if a restore into a directory is incomplete.
pub(crate) fn check_restore_marker(data: &Path) -> Result<(), ServeError> {
    if !data.join(RESTORE_MARKER).exists() {
        return Ok(());
    }
    Err(ServeError::Foreign(format!(
        "the restore into {} is incomplete; repeat the `squall restore` command",
        data.display()
    )))
}
