//! Compares a run's private view of the files with the real ones, after the run.
//!
//! `disk/view/` in `squall-kernel` describes the upper tree that is read here.

use std::fs::{self, File, Metadata};
use std::io::{self, BufRead, BufReader};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use squall_collections::{SortedSet, sort};
use squall_kernel::{LOWER_LINK, TEMP_DIRS, UPPER_DIR, WHITEOUTS_DIR};
use tempfile::TempDir;

use super::Environment;

/// The directory of the view, within a [`PrivateDir`].
pub(super) const VIEW_DIR: &str = "tmp";

/// The directory with all files of one run. Dropping it removes them.
#[derive(Debug)]
pub(crate) struct PrivateDir {
    path: PathBuf,
    created: SystemTime,
}

/// The changes that a simulated run has made to its view. They exist as long as this value does.
#[derive(Clone, Debug)]
pub struct ChangedFiles {
    dir: Arc<PrivateDir>,
    /// It has only the root and the mounts.
    environment: Environment,
    tracked_paths: SortedSet<PathBuf>,
}

/// One difference between the view and the real files.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct FileChange {
    /// The path under which programs saw the file.
    pub path: PathBuf,
    /// The kind of change.
    pub kind: ChangeKind,
    /// The real path of the original, whether or not that exists.
    pub original: PathBuf,
    /// The real path of the run's own version, unless it was removed.
    pub copy: Option<PathBuf>,
    /// Whether it lies in a new entry of `/tmp` or a similar directory.
    pub is_temporary: bool,
    /// Whether it was changed after [`Simulation::track_guest_changes`](crate::Simulation).
    pub is_tracked: bool,
    /// Whether another program has changed the original since the run began.
    pub is_outdated: bool,
}

/// The kinds of [`FileChange`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ChangeKind {
    /// There was nothing at its path.
    Created,
    /// It has other contents or permissions.
    Modified,
    /// It, or a directory above it, has taken the place of another type of file.
    Replaced,
    /// It is gone, with everything below it.
    Removed,
    /// It is the directory that had this path.
    Renamed(PathBuf),
}

/// A directory of the upper tree that has yet to be compared.
#[derive(Clone, Default)]
struct PendingDir {
    path: PathBuf,
    is_temporary: bool,
    is_replacement: bool,
    is_tracked: bool,
}

impl PrivateDir {
    pub(crate) fn create(parent: &Path) -> io::Result<Arc<Self>> {
        let dir = TempDir::with_prefix_in("squall-", parent.canonicalize()?)?;
        Ok(Arc::new(Self { path: dir.keep(), created: SystemTime::now() }))
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for PrivateDir {
    fn drop(&mut self) {
        squall_world::remove_tree(&self.path).ok();
    }
}

impl ChangedFiles {
    pub(crate) fn new(dir: Arc<PrivateDir>, environment: &Environment) -> Self {
        let environment = Environment {
            root: environment.root.clone(),
            mounts: environment.mounts.clone(),
            ..Environment::default()
        };
        Self { dir, environment, tracked_paths: SortedSet::new() }
    }

    pub(super) fn with_tracked_paths(self, tracked_paths: SortedSet<PathBuf>) -> Self {
        Self { tracked_paths, ..self }
    }

    /// Returns the differences in the order of their paths. A file that the run has changed and
    /// then restored is not among them.
    #[must_use]
    pub fn list(&self) -> Vec<FileChange> {
        let mut changes = Vec::new();
        let mut pending = vec![PendingDir { path: "/".into(), ..PendingDir::default() }];
        while let Some(directory) = pending.pop() {
            self.list_removals(&directory, &mut changes);
            for name in sorted_names(&self.upper_path(&directory.path)) {
                if name != Path::new(LOWER_LINK) && name != Path::new(WHITEOUTS_DIR) {
                    pending.extend(self.compare_entry(&directory, &name, &mut changes));
                }
            }
        }
        sort::by(&mut changes, |first, second| first.path.cmp(&second.path));
        changes
    }

    /// Returns whether the real file with these attributes has changed since the run began.
    #[must_use]
    pub fn has_changed_since_start(&self, file: &Metadata) -> bool {
        change_time(file) > Some(self.dir.created)
    }

    /// Adds the real entries of a directory that the view lacks.
    fn list_removals(&self, directory: &PendingDir, changes: &mut Vec<FileChange>) {
        let upper = self.upper_path(&directory.path);
        if directory.is_replacement || !upper.is_dir() {
            return;
        }

        // A directory that was removed and created again hides all real entries.
        let names = match fs::read_link(upper.join(LOWER_LINK)) {
            Ok(lower) if lower == directory.path => sorted_names(&upper.join(WHITEOUTS_DIR)),
            _ => sorted_names(&self.original_of(&directory.path).0),
        };
        for name in names.iter().filter(|name| upper.join(name).symlink_metadata().is_err()) {
            let path = directory.path.join(name);
            changes.push(FileChange {
                original: self.original_of(&path).0,
                kind: ChangeKind::Removed,
                copy: None,
                is_temporary: false,
                is_tracked: self.tracked_paths.contains(&path),
                is_outdated: false,
                path,
            });
        }
    }

    /// Adds the change at one name, if there is one. Returns the entry if it is a directory.
    fn compare_entry(
        &self,
        parent: &PendingDir,
        name: &Path,
        changes: &mut Vec<FileChange>,
    ) -> Option<PendingDir> {
        let path = parent.path.join(name);
        let copy = self.upper_path(&path);
        let new = copy.symlink_metadata().ok()?;
        let (original, old) = self.original_of(&path);
        let lower = new.is_dir().then(|| fs::read_link(copy.join(LOWER_LINK)).ok()).flatten();

        let is_in_place = lower.as_ref() == Some(&path);
        let has_other_type = old.as_ref().is_some_and(|old| old.file_type() != new.file_type());
        let is_replacement = parent.is_replacement || has_other_type && !is_in_place;
        let kind = match (&old, lower) {
            (Some(old), _) if is_in_place && old.is_dir() && !has_same_mode(old, &new) => {
                Some(ChangeKind::Modified)
            }
            _ if is_in_place => None,
            _ if is_replacement => Some(ChangeKind::Replaced),
            (_, Some(lower)) => Some(ChangeKind::Renamed(lower.components().collect())),
            (None, None) => Some(ChangeKind::Created),
            (Some(old), None) => {
                (!is_unchanged(&original, old, &copy, &new)).then_some(ChangeKind::Modified)
            }
        };

        let is_new = kind == Some(ChangeKind::Created);
        let is_temporary = parent.is_temporary || is_new && is_temp_dir(&parent.path);
        let is_tracked = parent.is_tracked || self.tracked_paths.contains(&path);
        if let Some(kind) = kind {
            let (path, copy) = (path.clone(), Some(copy));
            let is_outdated = old.is_some_and(|old| self.has_changed_since_start(&old));
            changes.push(FileChange {
                path,
                kind,
                original,
                copy,
                is_temporary,
                is_tracked,
                is_outdated,
            });
        }

        // A new directory may have been filled under another name.
        let is_tracked = is_tracked && is_new;
        new.is_dir().then_some(PendingDir { path, is_temporary, is_replacement, is_tracked })
    }

    fn upper_path(&self, path: &Path) -> PathBuf {
        let upper = self.dir.path().join(VIEW_DIR).join(UPPER_DIR);
        upper.join(path.strip_prefix("/").unwrap_or(path))
    }

    /// Returns the real path for one in the view, and the attributes of the file there.
    fn original_of(&self, path: &Path) -> (PathBuf, Option<Metadata>) {
        let original = self.environment.real_path(path.to_owned());
        let metadata = original.symlink_metadata().ok();
        (original, metadata)
    }
}

/// Returns the time of the last change to a file, which no program can set.
fn change_time(metadata: &Metadata) -> Option<SystemTime> {
    let seconds = metadata.ctime().try_into().ok()?;
    SystemTime::UNIX_EPOCH
        .checked_add(Duration::new(seconds, metadata.ctime_nsec().try_into().ok()?))
}

fn is_temp_dir(path: &Path) -> bool {
    TEMP_DIRS.iter().any(|dir| path == Path::new(dir))
}

/// Returns the names in a directory, or nothing if it cannot be read.
fn sorted_names(directory: &Path) -> SortedSet<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    entries.map(|entry| entry.file_name().into()).collect()
}

/// Compares two files of the same type.
fn is_unchanged(old_path: &Path, old: &Metadata, new_path: &Path, new: &Metadata) -> bool {
    if new.is_symlink() {
        fs::read_link(old_path).ok() == fs::read_link(new_path).ok()
    } else if new.is_file() {
        has_same_mode(old, new)
            && old.len() == new.len()
            && has_same_bytes(old_path, new_path).unwrap_or(false)
    } else {
        has_same_mode(old, new)
    }
}

fn has_same_mode(old: &Metadata, new: &Metadata) -> bool {
    const OWNER_WRITE: u32 = 0o200;
    const OTHERS_WRITE: u32 = 0o022;

    // The owner of a copy may write to it if the user could write to the original in any role.
    let only_others_write = old.mode() & OWNER_WRITE == 0 && old.mode() & OTHERS_WRITE != 0;
    let ignored = if old.uid() != new.uid() || only_others_write { OWNER_WRITE } else { 0 };
    (old.mode() ^ new.mode()) & !ignored == 0
}

fn has_same_bytes(first: &Path, second: &Path) -> io::Result<bool> {
    let mut first = BufReader::new(File::open(first)?);
    let mut second = BufReader::new(File::open(second)?);
    loop {
        let (left, right) = (first.fill_buf()?, second.fill_buf()?);
        let length = left.len().min(right.len());
        if length == 0 || left[..length] != right[..length] {
            return Ok(left.is_empty() && right.is_empty());
        }
        first.consume(length);
        second.consume(length);
    }
}
