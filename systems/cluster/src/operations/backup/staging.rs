//! A member's directory during a restore.
//!
//! The files are staged inside the directory, which is itself never renamed or removed. It can
//! therefore be a mount point or a symbolic link.

use std::ffi::{OsStr, OsString};
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use super::marker::{MARKER_FILE, Marker, listed_files, remove_stale_drafts};
use super::sync_directory;

const STAGE_DIR: &str = ".squall-restore";
/// The entries that an empty directory may have, apart from hidden ones. A member that was refused
/// may have left its lock file.
const HARMLESS_NAMES: [&str; 3] = ["lost+found", "LOCK", MARKER_FILE];

/// A marked directory. Its staged files are deleted on drop, but its marker is not.
pub(super) struct StagedMember {
    directory: PathBuf,
    marker: Marker,
}

impl StagedMember {
    /// Marks a directory, and discards the files of an interrupted restore.
    pub(super) fn begin(directory: &Path) -> io::Result<Self> {
        let mut marker = Marker::acquire(directory)?;
        remove_stale_drafts(directory);
        marker.remove_listed_files()?;

        // No member starts from now on, but one may have started since the caller's check.
        if is_locked(directory) || find_existing_file(directory)?.is_some() {
            marker.remove()?;
            return Err(io::Error::new(ErrorKind::ResourceBusy, "another process is using it"));
        }

        let member = Self { directory: directory.to_owned(), marker };
        member.remove_stage()?;
        Ok(member)
    }

    pub(super) fn directory(&self) -> &Path {
        &self.directory
    }

    /// Returns the directory to which the member's files are written first.
    pub(super) fn stage(&self) -> PathBuf {
        self.directory.join(STAGE_DIR)
    }

    /// Moves the staged files into place. `members` names all members that this restore writes.
    pub(super) fn install(&mut self, members: &[&str]) -> io::Result<()> {
        let stage = self.stage();
        let names = fs::read_dir(&stage)?.map(|entry| Ok(entry?.file_name()));
        let mut names: Vec<OsString> = names.collect::<io::Result<_>>()?;
        // A member's hidden files are temporary.
        names.retain(|name| !is_hidden(name));
        self.marker.record(&names, members)?;

        for name in &names {
            fs::rename(stage.join(name), self.directory.join(name))?;
        }
        self.remove_stage()?;
        sync_directory(&self.directory)
    }

    /// Removes the marker. All members must have been installed.
    pub(super) fn commit(&self) -> io::Result<()> {
        self.marker.remove()
    }

    fn remove_stage(&self) -> io::Result<()> {
        match fs::remove_dir_all(self.stage()) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }
}

impl Drop for StagedMember {
    /// Frees the space of a failed restore. If that fails too, the next restore does it.
    fn drop(&mut self) {
        self.remove_stage().ok();
    }
}

/// Returns the first entry that keeps a directory from being the target of a restore.
pub(super) fn find_existing_file(directory: &Path) -> io::Result<Option<OsString>> {
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        entries => entries?,
    };
    let mut names = entries.map(|entry| Ok(entry?.file_name())).collect::<io::Result<Vec<_>>>()?;

    let listed = listed_files(directory);
    names.retain(|name| {
        let is_harmless = HARMLESS_NAMES.iter().any(|harmless| name == harmless);
        !is_harmless && !is_hidden(name) && !listed.contains(name)
    });
    Ok(names.into_iter().min())
}

fn is_hidden(name: &OsStr) -> bool {
    name.as_encoded_bytes().starts_with(b".")
}

/// Returns whether a member holds the lock of a directory.
fn is_locked(directory: &Path) -> bool {
    fs::File::open(directory.join("LOCK")).is_ok_and(|lock| lock.try_lock_shared().is_err())
}
