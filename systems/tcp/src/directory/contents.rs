//! Facts about a member's data directory that need neither its lock nor the contents of its files.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use squall_disk::list_store_files;

use super::IDENTITY_CELL;
use super::fence::PASSWORD_MARKER;
use crate::member_list;

/// The member's entries that can hold its data, apart from cells and logs.
const OTHER_ENTRIES: [&str; 3] = ["JOURNAL", member_list::FILE, "shards"];

/// A member's data directory, which need not exist. Files of other programs are ignored.
#[derive(Clone, Copy, Debug)]
pub struct DataDirectory<'p>(pub &'p Path);

impl DataDirectory<'_> {
    /// Returns whether a member or a restore has stored anything here.
    #[must_use]
    pub fn has_data(self) -> bool {
        // A start that fails early leaves only empty files.
        let is_written =
            |name: &String| fs::metadata(self.0.join(name)).is_ok_and(|file| file.len() > 0);
        self.store_files().iter().any(is_written)
    }

    /// Returns whether the file that names the directory's member exists.
    #[must_use]
    pub fn has_identity(self) -> bool {
        self.store_files().iter().any(|name| name.split('.').next() == Some(IDENTITY_CELL))
    }

    /// Returns the file which records that the member port requires a password, if it exists.
    #[must_use]
    pub fn password_marker(self) -> Option<PathBuf> {
        Some(self.0.join(PASSWORD_MARKER)).filter(|path| path.exists())
    }

    /// Removes other users' access to the member's data, which earlier versions granted.
    ///
    /// # Errors
    /// Returns the first error, with its file's path. The other files are still changed.
    pub fn make_private(self) -> io::Result<()> {
        let mut outcome = Ok(());
        for name in self.store_files().iter().map(String::as_str).chain(OTHER_ENTRIES) {
            let path = self.0.join(name);
            let Ok(mode) = fs::metadata(&path).map(|file| file.permissions().mode()) else {
                continue;
            };
            if mode & 0o077 != 0 {
                let changed = fs::set_permissions(&path, Permissions::from_mode(mode & 0o7700));
                outcome = outcome.and(changed.map_err(|error| super::error_at(&path, &error)));
            }
        }
        outcome
    }

    pub(crate) fn store_files(self) -> Vec<String> {
        list_store_files(self.0).unwrap_or_default()
    }
}
