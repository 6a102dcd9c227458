//! Applies a set of changes to the real files, either all or none.
//!
//! The new versions are first copied into hidden directories beside their targets, which is the
//! step that takes time and space. The commit only renames them, and undoes that after an error.

use std::collections::BTreeMap;
use std::fs::{self, DirBuilder, Metadata, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, FileTypeExt, MetadataExt, lchown, symlink};
use std::path::{Path, PathBuf};

use nix::sys::stat::Mode;
use nix::unistd::mkfifo;
use squall_servers::{ChangeKind, FileChange};
use tempfile::TempDir;

use super::objection::Objection;

/// The mode of a new directory until the commit, whose final mode may forbid filling it.
const STAGED_DIR_MODE: u32 = 0o700;

/// Staged changes. Dropping it discards them.
#[derive(Default)]
pub(super) struct Transaction {
    /// The hidden directory within each real one.
    staging_dirs: BTreeMap<PathBuf, TempDir>,
    /// The staged location of each new directory.
    new_dirs: BTreeMap<PathBuf, PathBuf>,
    /// The staged location of each inode of the view, so that hard links stay linked.
    new_files: BTreeMap<u64, PathBuf>,
    steps: Vec<Step>,
    /// The final modes of directories, parents first.
    modes: Vec<(PathBuf, Permissions)>,
}

/// The change to one entry of a real directory.
struct Step {
    target: PathBuf,
    /// The staged version, unless the entry is removed.
    new: Option<PathBuf>,
    /// The location that keeps the original during the commit, unless the entry is created.
    old: Option<PathBuf>,
}

impl Transaction {
    /// Prepares a change. A new directory must precede its entries.
    pub(super) fn stage(&mut self, change: &FileChange) -> io::Result<()> {
        let Some(copy) = &change.copy else { return self.reserve(change).map(drop) };
        let metadata = copy.symlink_metadata()?;
        if metadata.is_dir() {
            // The entries of an unreadable directory are missing from the changes.
            fs::read_dir(copy)?;
            return self.stage_directory(change, &metadata);
        }

        let staged = self.reserve(change)?;
        if let Some(first) = self.new_files.get(&metadata.ino()) {
            return fs::hard_link(first, staged);
        } else if metadata.is_symlink() {
            symlink(fs::read_link(copy)?, &staged)?;
        } else if metadata.file_type().is_fifo() {
            mkfifo(&staged, Mode::empty())?;
        } else if metadata.is_file() {
            fs::copy(copy, &staged)?;
        } else {
            return Err(io::ErrorKind::Unsupported.into());
        }

        // Only root can keep the owner of another user's file. That call clears set-ID bits.
        if let Ok(original) = change.original.symlink_metadata() {
            lchown(&staged, Some(original.uid()), Some(original.gid())).ok();
        }
        if !metadata.is_symlink() {
            fs::set_permissions(&staged, metadata.permissions())?;
        }
        self.new_files.insert(metadata.ino(), staged);
        Ok(())
    }

    /// Changes the real files. They stay unchanged after any error but [`Objection::Incomplete`].
    pub(super) fn commit(self) -> Result<(), Objection> {
        for (index, step) in self.steps.iter().enumerate() {
            let Err(error) = step.apply() else { continue };

            let mut objection = Objection::Unwritable(step.target.clone(), error);
            for step in self.steps[..=index].iter().rev() {
                if let Err(error) = step.undo() {
                    objection = Objection::Incomplete(step.target.clone(), error);
                }
            }
            return Err(objection);
        }

        // A final mode may forbid the removal of a staging directory.
        drop(self.staging_dirs);
        for (dir, mode) in self.modes.into_iter().rev() {
            fs::set_permissions(&dir, mode).map_err(|error| Objection::Incomplete(dir, error))?;
        }
        Ok(())
    }

    fn stage_directory(&mut self, change: &FileChange, metadata: &Metadata) -> io::Result<()> {
        let target = &change.original;
        if let Some(existing) = target.symlink_metadata().ok().filter(Metadata::is_dir) {
            // This changes nothing, but fails if the commit would.
            fs::set_permissions(target, existing.permissions())?;
        } else {
            let staged = self.reserve(change)?;
            DirBuilder::new().mode(STAGED_DIR_MODE).create(&staged)?;
            self.new_dirs.insert(target.clone(), staged);
        }
        self.modes.push((target.clone(), metadata.permissions()));
        Ok(())
    }

    /// Returns a location whose file the commit moves to the real path of a change.
    fn reserve(&mut self, change: &FileChange) -> io::Result<PathBuf> {
        let target = &change.original;
        let (parent, name) =
            target.parent().zip(target.file_name()).ok_or(io::ErrorKind::InvalidInput)?;
        if let Some(staged_parent) = self.new_dirs.get(parent) {
            return Ok(staged_parent.join(name));
        }

        if !self.staging_dirs.contains_key(parent) {
            let dir = TempDir::with_prefix_in(".squall-delivery-", parent)?;
            self.staging_dirs.insert(parent.to_owned(), dir);
        }
        let new = self.staging_dirs[parent].path().join(self.steps.len().to_string());
        self.steps.push(Step {
            target: target.clone(),
            new: (change.kind != ChangeKind::Removed).then(|| new.clone()),
            old: (change.kind != ChangeKind::Created).then(|| new.with_extension("old")),
        });
        Ok(new)
    }
}

impl Step {
    fn apply(&self) -> io::Result<()> {
        if let Some(old) = &self.old {
            // With a link, the target exists at every moment. Some file systems have no links.
            if self.new.is_none() || fs::hard_link(&self.target, old).is_err() {
                fs::rename(&self.target, old)?;
            }
        } else if exists(&self.target) {
            return Err(io::ErrorKind::AlreadyExists.into());
        }
        self.new.as_ref().map_or(Ok(()), |new| fs::rename(new, &self.target))
    }

    /// Reverts as much as [`Step::apply`] has done.
    fn undo(&self) -> io::Result<()> {
        match (&self.old, &self.new) {
            (Some(old), _) if exists(old) => fs::rename(old, &self.target),
            (None, Some(new)) if !exists(new) => fs::rename(&self.target, new),
            _ => Ok(()),
        }
    }
}

/// Unlike [`Path::exists`], it counts a dangling symbolic link.
fn exists(path: &Path) -> bool {
    path.symlink_metadata().is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_commit_that_fails_halfway_leaves_the_original_files() {
        let dir = TempDir::new().unwrap();
        let path = |name: &str| dir.path().join(name);
        let files = ["modified", "removed", "taken", "0", "1", "2"];
        for name in files {
            fs::write(path(name), name).unwrap();
        }

        let steps = vec![
            Step { target: path("created"), new: Some(path("0")), old: None },
            Step { target: path("modified"), new: Some(path("1")), old: Some(path("1.old")) },
            Step { target: path("removed"), new: None, old: Some(path("3.old")) },
            Step { target: path("taken"), new: Some(path("2")), old: None },
        ];
        let result = Transaction { steps, ..Transaction::default() }.commit();

        assert!(matches!(result, Err(Objection::Unwritable(..))));
        assert!(!path("created").exists());
        for name in ["modified", "removed", "taken"] {
            assert_eq!(fs::read_to_string(path(name)).unwrap(), name);
        }
    }
}
