//! Follows a machine's changes to the private view, so that a power loss can undo the unsynced
//! ones. `disk/view/durability.rs` in `squall-kernel` selects the files.
//!
//! # Invariants
//!
//! - Only the upper tree is written, and no symbolic link in it is followed.
//! - Directories are always durable, so the tree is flat: the root has an entry for each directory,
//!   whose name is its whole path.

use std::ffi::OsStr;
use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use squall_kernel::{UPPER_DIR, ViewEvent};

use super::changed_files::VIEW_DIR;
use super::live::Reply;
use crate::PowerLoss;
use crate::disk::tree::{Inode, Tree};
use crate::disk::types::{FileType, INodeNo};

/// The tree tells threads apart only for FUSE.
const THREAD: u32 = 0;

#[derive(Clone)]
pub(super) struct ViewMirror {
    tree: Tree,
    last_written: Option<INodeNo>,
    /// Whether an event did not fit the tree, because another machine has changed the file.
    is_lost: bool,
}

/// Returns the upper tree of the machines whose private files are below `root`.
pub(super) fn upper_dir(root: &Path) -> PathBuf {
    root.join(VIEW_DIR).join(UPPER_DIR)
}

impl ViewMirror {
    pub(super) fn new() -> Self {
        Self { tree: Tree::new(), last_written: None, is_lost: false }
    }

    pub(super) fn apply(&mut self, event: &ViewEvent) {
        self.is_lost |= self.try_apply(event).is_none();
    }

    /// Replaces the files in `upper` with those that survive, and starts again. Without a `loss`,
    /// all of them survive.
    pub(super) fn cut_power(
        &mut self,
        upper: &Path,
        loss: Option<PowerLoss>,
        describes_losses: bool,
    ) -> io::Result<Reply> {
        let Self { tree: before, last_written, is_lost } = std::mem::replace(self, Self::new());
        let Some(loss) = loss.filter(|_| !is_lost) else {
            return Ok(Reply::ViewRolledBack { new_files: Vec::new(), losses: Vec::new() });
        };
        let mut after = before.clone();
        after.write_back(loss.writeback, last_written, loss.tear.is_some());
        after.roll_back(last_written.zip(loss.tear));

        let mut new_files = Vec::new();
        for (directory, ino) in &before.inodes[&INodeNo::ROOT].children {
            let (old, new) = (&before.inodes[ino].children, &after.inodes[ino].children);
            for (name, file) in old {
                if new.get(name) != Some(file) {
                    fs::remove_file(locate(upper, directory)?.join(name))?;
                } else if before.inodes[file].contents.is_dirty() {
                    overwrite(&locate(upper, directory)?.join(name), &after.inodes[file])?;
                }
            }
            for (name, file) in new {
                if old.get(name) != Some(file) {
                    let inode = &after.inodes[file];
                    let copy = File::create_new(locate(upper, directory)?.join(name))?;
                    fill(&copy, inode, inode.mode)?;
                    new_files.push(Path::new(directory).join(name));
                }
            }
        }

        let losses = if describes_losses { before.describe_losses(&after) } else { Vec::new() };
        Ok(Reply::ViewRolledBack { new_files, losses })
    }

    fn try_apply(&mut self, event: &ViewEvent) -> Option<()> {
        match event {
            ViewEvent::Adopt { path, mode, bytes } => {
                let ino = self.create(path, *mode)?;
                self.tree.write(ino, 0, bytes).ok()?;
                self.tree.sync(ino, THREAD).ok()?;
            }
            ViewEvent::Create { path, mode } => {
                self.create(path, *mode)?;
            }
            ViewEvent::Write { path, offset, bytes, is_synced } => {
                let ino = self.find(path)?;
                self.tree.write(ino, *offset, bytes).ok()?;
                if *is_synced {
                    self.tree.sync_write(ino, THREAD, (*offset, offset + bytes.len() as u64));
                    self.tree.sync(ino, THREAD).ok()?;
                }
                self.last_written = Some(ino);
            }
            ViewEvent::Resize { path, length } => {
                let ino = self.find(path)?;
                self.tree.modify_contents(ino, &|contents| contents.resize(*length)).ok()?;
                self.last_written = Some(ino);
            }
            ViewEvent::Rename { from, to } => {
                let replaced = self.find(to);
                let (from, to) = (self.entry(from)?, self.entry(to)?);
                self.tree.rename(from, to).ok()?;
                if let Some(ino) = replaced {
                    self.tree.forget(ino);
                }
            }
            ViewEvent::Remove { path } => {
                let ino = self.find(path)?;
                let (parent, name) = self.entry(path)?;
                self.tree.unlink(parent, name).ok()?;
                self.tree.forget(ino);
            }
            ViewEvent::Sync { path } => {
                let ino = self.find(path)?;
                self.tree.sync(ino, THREAD).ok()?;
            }
            ViewEvent::SyncDirectory { path } => {
                let name = if path.is_empty() { OsStr::new("/") } else { OsStr::from_bytes(path) };
                let ino = self.directory(name)?;
                self.tree.sync_directory(ino);
            }
            ViewEvent::Settle => *self = Self::new(),
            _ => return None,
        }
        Some(())
    }

    /// Returns the directory with an absolute path, which is added if it is unknown.
    fn directory(&mut self, path: &OsStr) -> Option<INodeNo> {
        if let Ok(ino) = self.tree.lookup(INodeNo::ROOT, path) {
            return Some(ino);
        }
        let ino = self.tree.create((INodeNo::ROOT, path), FileType::Directory, 0).ok()?.ino;
        self.tree.persist_new_name(ino);
        Some(ino)
    }

    fn entry<'p>(&mut self, path: &'p [u8]) -> Option<(INodeNo, &'p OsStr)> {
        let path = Path::new(OsStr::from_bytes(path));
        Some((self.directory(path.parent()?.as_os_str())?, path.file_name()?))
    }

    fn find(&mut self, path: &[u8]) -> Option<INodeNo> {
        let (parent, name) = self.entry(path)?;
        self.tree.lookup(parent, name).ok()
    }

    fn create(&mut self, path: &[u8], mode: u32) -> Option<INodeNo> {
        let entry = self.entry(path)?;
        Some(self.tree.create(entry, FileType::RegularFile, mode).ok()?.ino)
    }
}

/// Returns the real path of a directory of the view. Fails unless it lies in the upper tree.
fn locate(upper: &Path, directory: &OsStr) -> io::Result<PathBuf> {
    let relative = Path::new(directory).strip_prefix("/").map_err(io::Error::other)?;
    let real = upper.canonicalize()?.join(relative);
    if real.canonicalize()? != real {
        return Err(io::Error::other("a directory has become a symbolic link"));
    }
    Ok(real)
}

/// Sets the contents of a file, which keeps its inode number and its permissions.
fn overwrite(path: &Path, inode: &Inode) -> io::Result<()> {
    let metadata = fs::symlink_metadata(path)?;
    if !metadata.is_file() {
        return Err(io::Error::other("a file has changed its type"));
    }
    fs::set_permissions(path, Permissions::from_mode(0o600))?;
    fill(&File::create(path)?, inode, metadata.mode())
}

fn fill(file: &File, inode: &Inode, mode: u32) -> io::Result<()> {
    inode.contents.pages().try_for_each(|(at, page)| file.write_all_at(page, at))?;
    file.set_len(inode.contents.length())?;
    file.set_permissions(Permissions::from_mode(mode & 0o7777))
}
