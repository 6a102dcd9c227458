//! Decides which mounts become disks that can lose power.
//!
//! A disk is a copy that each run makes. The user's own files are only ever read.

use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::{fs, io};

use super::{Attachment, Source};

/// A volume that starts with more files or bytes, such as `node_modules`, is not copied to a disk.
const COPIED_FILES_MAX: usize = 3_000;
const COPIED_BYTES_MAX: u64 = 256 << 20;
/// The limit for a bind mount that may only hold code or assets, whose copy would be wasted.
const UNDECLARED_BYTES_MAX: u64 = 64 << 20;
/// A bind mount below one of these holds settings, even if it is not marked as read-only.
const SETTINGS_DIRS: [&str; 4] =
    ["/etc", "/usr/local/etc", "/docker-entrypoint.d", "/docker-entrypoint-initdb.d"];
const SHARED: Durability = Durability::Exempt("several services mount it");

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Durability {
    Disk,
    /// It may hold data, but loses no power for this reason.
    Exempt(&'static str),
    /// It holds no data that should outlast a power loss.
    Irrelevant,
}

impl Durability {
    pub(super) fn of_volume(contents: &Path, is_shared: bool) -> Self {
        if is_shared { SHARED } else { Self::of_copy(contents, COPIED_BYTES_MAX) }
    }

    fn of_copy(contents: &Path, bytes_max: u64) -> Self {
        match is_small(contents, bytes_max) {
            Ok(true) => Self::Disk,
            Ok(false) => Self::Exempt("it starts too large"),
            Err(_) => Self::Exempt("some of its files cannot be read"),
        }
    }
}

impl Attachment {
    /// Returns whether it is certainly meant for data.
    pub(super) fn is_for_data(&self, contents: &Path) -> bool {
        let is_visible = |entry: &fs::DirEntry| !entry.file_name().as_bytes().starts_with(b".");
        let is_empty =
            || contents.read_dir().is_ok_and(|it| !it.flatten().any(|it| is_visible(&it)));
        let is_data = !matches!(self.source, Source::Bind(_)) || self.holds_data || is_empty();
        self.is_writable && is_data && self.source != Source::Memory
    }

    pub(super) fn may_hold_data(&self) -> bool {
        self.is_writable
            && matches!(self.source, Source::Bind(_))
            && !SETTINGS_DIRS.iter().any(|dir| self.target.starts_with(dir))
    }

    /// Decides on a bind mount that already has files.
    pub(super) fn durability_of_used_mount(
        &self,
        all: &[Self],
        contents: &Path,
        project_dir: &Path,
        is_shared: bool,
    ) -> Durability {
        let neighbors = all.iter().filter(|other| other.service == self.service);
        let mut inner_parents =
            neighbors.filter_map(|other| other.target.strip_prefix(&self.target).ok()?.parent());

        if is_shared {
            SHARED
        } else if project_dir.canonicalize().is_ok_and(|dir| dir.starts_with(contents)) {
            // The saved runs are there too, and they change while a hunt runs.
            Durability::Exempt("it holds the whole project; give any data a mount of its own")
        } else if inner_parents.any(|parent| !contents.join(parent).is_dir()) {
            Durability::Exempt("it lacks the parent directory of another mount")
        } else {
            Durability::of_copy(contents, UNDECLARED_BYTES_MAX)
        }
    }
}

/// Fails if a file or a directory could not be copied.
fn is_small(top: &Path, bytes_max: u64) -> io::Result<bool> {
    if top.is_file() {
        return Ok(fs::File::open(top)?.metadata()?.len() <= bytes_max);
    }

    let mut pending = vec![top.to_owned()];
    let mut files = 0;
    let mut bytes = 0;
    while let Some(directory) = pending.pop() {
        for entry in directory.read_dir()? {
            let entry = entry?;
            let metadata = entry.metadata()?;
            files += 1;
            bytes += metadata.len();
            if files > COPIED_FILES_MAX || bytes > bytes_max {
                return Ok(false);
            } else if metadata.is_dir() {
                pending.push(entry.path());
            } else if metadata.is_file() {
                nix::unistd::access(&entry.path(), nix::unistd::AccessFlags::R_OK)?;
            }
        }
    }
    Ok(true)
}
