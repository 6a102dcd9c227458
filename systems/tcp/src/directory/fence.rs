//! The markers that keep a directory out of service: during a restore, and once a peer has shown it
//! to be the wrong one. Without the latter, the member would serve again after each restart until a
//! peer reached it. A third marker keeps a member from starting without passwords.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::path::Path;

use super::error_at;
use crate::options::ServeError;

const FENCE_FILE: &str = "FENCED";
pub(crate) const RESTORE_MARKER: &str = "RESTORING";
pub(super) const PASSWORD_MARKER: &str = "PROTECTED";

/// Marks a directory, and stores the reason.
pub(crate) fn fence_directory(data: &Path, reason: &str) -> io::Result<()> {
    write_marker(data, FENCE_FILE, &format!("{reason}\n"))
}

/// Records that the member port requires a password. The file is empty, so it needs no space.
pub(crate) fn mark_passwords_required(data: &Path) -> io::Result<()> {
    write_marker(data, PASSWORD_MARKER, "")
}

fn write_marker(data: &Path, name: &str, text: &str) -> io::Result<()> {
    let path = data.join(name);
    let write = || {
        let mut file = File::create(&path)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        File::open(data)?.sync_all()
    };
    write().map_err(|error| error_at(&path, &error))
}

/// Fails with the stored reason if a directory is marked.
pub(crate) fn check_fence(data: &Path) -> Result<(), ServeError> {
    check_restore_marker(data)?;
    let path = data.join(FENCE_FILE);
    let reason = match fs::read(&path) {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
            return Ok(());
        }
        reason => reason.map_err(|error| error_at(&path, &error))?,
    };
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
