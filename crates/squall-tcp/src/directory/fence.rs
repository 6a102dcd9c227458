//! The marker that keeps a directory out of service once a peer has shown it to be the wrong one.
//! Without it, the member would serve again after each restart until a peer reached it.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

use crate::options::ServeError;

const FENCE_FILE: &str = "FENCED";

/// Marks a directory, and stores the reason.
pub(crate) fn fence_directory(data: &Path, reason: &str) -> io::Result<()> {
    let mut file = File::create(data.join(FENCE_FILE))?;
    writeln!(file, "{reason}")?;
    file.sync_all()?;
    File::open(data)?.sync_all()
}

/// Fails with the stored reason if a directory is marked.
pub(crate) fn check_fence(data: &Path) -> Result<(), ServeError> {
    let path = data.join(FENCE_FILE);
    let Ok(reason) = fs::read(&path) else { return Ok(()) };
    Err(ServeError::Foreign(format!(
        "{}. To use this directory anyway, stop those other members for good and delete {}",
        String::from_utf8_lossy(&reason).trim_end(),
        path.display()
    )))
}
