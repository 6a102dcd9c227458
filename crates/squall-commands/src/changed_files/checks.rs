//! Decides whether a set of changes would leave the real files as the command could have.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use squall_servers::{ChangeKind, FileChange};

use super::groups::Groups;
use super::objection::Objection;
use super::open_files::OpenFiles;
use super::{Changes, files_below, new_metadata};

/// The files of one SQLite or DuckDB database differ in these suffixes. The empty one is last,
/// because every name ends with it.
const DATABASE_SUFFIXES: [&str; 5] = ["-journal", "-shm", "-wal", ".wal", ""];

pub(super) struct Checker<'a> {
    changes: &'a Changes,
    /// The paths in the view of current and stale reports.
    reports: BTreeSet<&'a Path>,
    /// The scan is needed only if a change concerns an existing file.
    open_files: OnceCell<OpenFiles>,
}

impl<'a> Checker<'a> {
    pub(super) fn new(changes: &'a Changes, groups: &Groups<'a>) -> Self {
        let reports = groups.reports.iter().flatten().chain(&groups.stale_reports);
        let reports = reports.copied().map(|change| change.path.as_path()).collect();
        Self { changes, reports, open_files: OnceCell::new() }
    }

    /// Makes the next check scan the processes again.
    pub(super) fn refresh(&mut self) {
        self.open_files = OnceCell::new();
    }

    /// Checks a set of changes, which are in the order of their paths.
    pub(super) fn check(&self, set: &[&FileChange]) -> Result<(), Objection> {
        for change in set {
            self.check_kind(change)?;
            self.check_companions(change, set)?;
            self.check_originals(change)?;
        }
        self.check_links(set)
    }

    fn check_kind(&self, change: &FileChange) -> Result<(), Objection> {
        let path = change.original.clone();
        match &change.kind {
            // A delivery follows neither the locking protocol of Git nor its order of writes.
            _ if is_in_repository(change) => Err(Objection::InRepository(path)),
            ChangeKind::Created | ChangeKind::Modified => Ok(()),
            ChangeKind::Removed if self.is_report(change) => Ok(()),
            ChangeKind::Removed => Err(Objection::Removed(path)),
            ChangeKind::Renamed(from) => Err(Objection::Renamed(from.clone())),
            _ => Err(Objection::Replaced(path)),
        }
    }

    /// A journal is valid only beside the version of the database for which it was written.
    fn check_companions(&self, change: &FileChange, set: &[&FileChange]) -> Result<(), Objection> {
        for path in database_files(&change.path) {
            if let Some(companion) = self.changes.find(&path)
                && set.binary_search_by(|it| it.path.cmp(&path)).is_err()
            {
                return Err(Objection::Unchosen(companion.original.clone()));
            }
        }
        Ok(())
    }

    /// Checks that no other program has changed or is using the affected real files.
    fn check_originals(&self, change: &FileChange) -> Result<(), Objection> {
        let original = &change.original;
        let paths = match new_metadata(change) {
            _ if change.is_outdated => return Err(Objection::Outdated(original.clone())),
            Some(new) if new.is_dir() => return Ok(()),
            Some(_) => database_files(original),
            None => files_below(original)
                .map_err(|error| Objection::Unwritable(original.clone(), error))?,
        };

        for path in paths {
            let Some(file) = path.symlink_metadata().ok().filter(|it| !it.is_dir()) else {
                continue;
            };

            // A viewer merely keeps showing the old report. A writer's later output would be lost.
            let open_files = self.open_files.get_or_init(OpenFiles::scan);
            if let Some(user) = open_files.find_user(&path, &file, self.is_report(change)) {
                return Err(Objection::InUse { path, user });
            } else if self.changes.files.has_changed_since_start(&file) {
                return Err(Objection::Outdated(path));
            }
        }
        Ok(())
    }

    fn check_links(&self, set: &[&FileChange]) -> Result<(), Objection> {
        let mut link_counts: BTreeMap<u64, u64> = BTreeMap::new();
        for new in set.iter().copied().filter_map(new_metadata) {
            *link_counts.entry(new.ino()).or_default() += 1;
        }

        for change in set.iter().filter(|it| !self.is_report(it)) {
            let Some(new) = new_metadata(change).filter(|it| !it.is_dir()) else { continue };

            // The view does not record whether a file was rewritten, which its other links would
            // show, or replaced, which they would not.
            let had_links = change.original.symlink_metadata().is_ok_and(|old| old.nlink() > 1);
            if had_links || link_counts.get(&new.ino()) != Some(&new.nlink()) {
                return Err(Objection::HardLinked(change.original.clone()));
            }
        }
        Ok(())
    }

    fn is_report(&self, change: &FileChange) -> bool {
        self.reports.contains(change.path.as_path())
    }
}

pub(super) fn is_in_repository(change: &FileChange) -> bool {
    change.path.iter().any(|name| name == ".git")
}

/// Returns the paths that a database would have if `path` were one of them.
pub(super) fn database_files(path: &Path) -> Vec<PathBuf> {
    let path = path.as_os_str().as_bytes();
    let stem = DATABASE_SUFFIXES.iter().find_map(|suffix| path.strip_suffix(suffix.as_bytes()));
    let names = DATABASE_SUFFIXES.map(|suffix| [stem.unwrap_or(path), suffix.as_bytes()].concat());
    names.iter().map(|name| PathBuf::from(OsStr::from_bytes(name))).collect()
}
