//! Follows the changes to a simulated machine's data, so that a power loss can undo those that are
//! not durable. The machine works on real files, which are then replaced.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::{self, File, Permissions};
use std::io;
use std::ops::Range;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::sys::stat::Mode;
use nix::unistd::{Whence, lseek, mkfifo};
use squall_collections::{SortedMap, SortedSet};
use squall_kernel::{DiskEvent, Frame};

use crate::disk::tree::Tree;
use crate::disk::types::{FileType, INodeNo};
use crate::{PowerLoss, Writeback};

/// The tree tells threads apart only because FUSE reports a synchronous write as two requests.
const THREAD: u32 = 0;
/// The type bits of a mode, which are the same on every Unix, but not of the same width.
const S_IFMT: u32 = 0o170_000;
const S_IFIFO: u32 = 0o010_000;
const S_IFDIR: u32 = 0o040_000;
const S_IFREG: u32 = 0o100_000;
const S_IFLNK: u32 = 0o120_000;
const PAGE_BYTES: u64 = 4_096;
const COPY_BYTES: usize = 64 << 10;

#[derive(Clone)]
pub(super) struct Mirror {
    dir: PathBuf,
    tree: Tree,
    /// The inode of each open file.
    open: SortedMap<u64, INodeNo>,
    /// The files that can change through a mapping, and those of them that this turn has synced.
    mapped: SortedSet<INodeNo>,
    synced: SortedSet<INodeNo>,
    /// The byte ranges of mapped files that this turn has synced.
    synced_ranges: Vec<(INodeNo, Range<u64>)>,
    /// The inode and the modification time for each inode number that programs see.
    numbers: SortedMap<u64, (INodeNo, u64)>,
    last_written: Option<INodeNo>,
    /// Whether anything has been written since the load began.
    has_writes: bool,
    /// Whether an event did not fit the tree.
    is_lost: bool,
}

impl Mirror {
    pub(super) fn new(dir: PathBuf) -> Self {
        Self {
            dir,
            tree: Tree::new(),
            open: SortedMap::new(),
            mapped: SortedSet::new(),
            synced: SortedSet::new(),
            synced_ranges: Vec::new(),
            numbers: SortedMap::new(),
            last_written: None,
            has_writes: false,
            is_lost: false,
        }
    }

    /// Returns the mirror of a copy of the files.
    pub(super) fn relocated(&self, dir: PathBuf) -> Self {
        Self { dir, ..self.clone() }
    }

    pub(super) fn apply(&mut self, event: &DiskEvent) {
        self.is_lost |= self.try_apply(event).is_none();
    }

    /// Returns the inode at a path. The machine has already followed any symbolic links in it.
    fn find(&mut self, path: &Path) -> Option<INodeNo> {
        path.iter()
            .try_fold(INodeNo::ROOT, |directory, name| self.tree.lookup(directory, name).ok())
    }

    fn entry<'p>(&mut self, path: &'p [u8]) -> Option<(INodeNo, &'p OsStr)> {
        let path = Path::new(OsStr::from_bytes(path));
        Some((self.find(path.parent()?)?, path.file_name()?))
    }

    fn try_apply(&mut self, event: &DiskEvent) -> Option<()> {
        match event {
            DiskEvent::Create { path, mode, target } => {
                let kind = match mode & S_IFMT {
                    S_IFDIR => FileType::Directory,
                    S_IFLNK => FileType::Symlink,
                    S_IFIFO => FileType::NamedPipe,
                    _ => FileType::RegularFile,
                };
                let entry = self.entry(path)?;
                let ino = self.tree.create(entry, kind, *mode).ok()?.ino;
                self.tree.write(ino, 0, target).ok()?;
                self.tree.inode_mut(ino).ok()?.contents.sync();
                self.has_writes = true;
            }
            DiskEvent::Open { path, file } => {
                let ino = self.find(Path::new(OsStr::from_bytes(path)))?;
                self.open.insert(*file, ino);
            }
            DiskEvent::Close { file } => self.open.remove(file).map(|ino| self.forget(ino))?,
            DiskEvent::Link { from, to } => {
                let (from, to) = (self.entry(from)?, self.entry(to)?);
                let ino = self.tree.lookup(from.0, from.1).ok()?;
                self.tree.link(ino, to.0, to.1).ok()?;
            }
            DiskEvent::Rename { from, to, exchanges } => {
                let (from, to) = (self.entry(from)?, self.entry(to)?);
                match self.tree.lookup(to.0, to.1) {
                    _ if *exchanges => self.tree.exchange([from, to]).ok()?,
                    Ok(same) if self.tree.lookup(from.0, from.1) == Ok(same) => {}
                    replaced => {
                        self.tree.rename(from, to).ok()?;
                        replaced.into_iter().for_each(|ino| self.forget(ino));
                    }
                }
            }
            DiskEvent::Remove { path } => {
                let (parent, name) = self.entry(path)?;
                let ino = self.tree.lookup(parent, name).ok()?;
                self.tree.unlink(parent, name).ok()?;
                self.forget(ino);
            }
            DiskEvent::Number { path, inode } => {
                let ino = match self.entry(path) {
                    Some((parent, name)) => self.tree.lookup(parent, name).ok()?,
                    None => INodeNo::ROOT,
                };
                self.numbers.insert(*inode, (ino, 0));
            }
            // The numbers of temporary files are unknown here.
            DiskEvent::Touch { inode, modified } => {
                self.numbers.entry(*inode).and_modify(|(_, time)| *time = *modified);
            }
            DiskEvent::SyncPages { file, offset, length } => {
                self.synced_ranges.push((*self.open.get(file)?, *offset..offset + length));
            }
            DiskEvent::SyncFailed { file } => {
                self.tree.inode_mut(*self.open.get(file)?).ok()?.contents.fail_sync();
            }
            DiskEvent::SyncAll => {
                self.synced.extend(&self.mapped);
                self.tree.sync_all();
            }
            _ => return self.apply_to_file(event),
        }
        Some(())
    }

    fn apply_to_file(&mut self, event: &DiskEvent) -> Option<()> {
        let (DiskEvent::Write { file, .. }
        | DiskEvent::Resize { file, .. }
        | DiskEvent::Clear { file, .. }
        | DiskEvent::Map { file }
        | DiskEvent::Sync { file }) = event
        else {
            return None;
        };
        let (ino, tree) = (*self.open.get(file)?, &mut self.tree);
        match *event {
            DiskEvent::Write { offset, ref bytes, is_synced, .. } => {
                tree.write(ino, offset, bytes).ok()?;
                if is_synced {
                    tree.sync_write(ino, THREAD, (offset, offset + bytes.len() as u64));
                    tree.sync(ino, THREAD).ok()?;
                }
            }
            DiskEvent::Resize { length, .. } => {
                tree.modify_contents(ino, &|it| it.resize(length)).ok()?;
            }
            DiskEvent::Clear { offset, length, .. } => {
                tree.modify_contents(ino, &|it| it.punch_hole(offset, offset + length)).ok()?;
            }
            DiskEvent::Map { .. } => drop(self.mapped.insert(ino)),
            _ if tree.inode_mut(ino).ok()?.kind == FileType::Directory => {
                tree.sync_directory(ino);
                return Some(());
            }
            _ => {
                if self.mapped.contains(&ino) {
                    self.synced.insert(ino);
                }
                return tree.sync(ino, THREAD).ok();
            }
        }
        (self.last_written, self.has_writes) = (Some(ino), true);
        Some(())
    }

    fn forget(&mut self, ino: INodeNo) {
        if self.open.values().all(|open| *open != ino) {
            self.tree.forget(ino);
        }
    }

    /// Saves the mapped files that were synced, as they are now. A kernel may write mapped pages
    /// early. Returns `None` if the mirror no longer matches the real files.
    pub(super) fn end_turn(&mut self) -> Option<()> {
        for ino in std::mem::take(&mut self.synced) {
            self.is_lost |= self.reload_range(ino, 0..u64::MAX).is_none();
        }
        for (ino, range) in std::mem::take(&mut self.synced_ranges) {
            self.is_lost |= self.reload_range(ino, range).is_none();
        }
        (!self.is_lost).then_some(())
    }

    /// Makes a part of the real contents of a file durable, unless the file has been deleted.
    fn reload_range(&mut self, ino: INodeNo, range: Range<u64>) -> Option<()> {
        let Some(path) = self.path_of(ino) else { return Some(()) };
        let end = range.end.min(self.tree.inode_mut(ino).ok()?.contents.length());
        self.copy_pages(ino, &File::open(path).ok()?, range.start..end)?;
        self.tree.sync_write(ino, THREAD, (range.start.min(end), end));
        // Like `fdatasync`, `msync` saves the file's length.
        let contents = &mut self.tree.inode_mut(ino).ok()?.contents;
        contents.sync_range(contents.length(), contents.length());
        self.tree.sync(ino, THREAD).ok()
    }

    /// Copies the pages that have changed through a mapping. A database's map is mostly a hole,
    /// which is skipped.
    fn copy_pages(&mut self, ino: INodeNo, file: &File, mut range: Range<u64>) -> Option<()> {
        let seek =
            |from: u64, whence| lseek(file, from.cast_signed(), whence).map(i64::cast_unsigned);
        let mut buffer = vec![0; COPY_BYTES];
        loop {
            let data = match seek(range.start, Whence::SeekData) {
                Ok(data) if data < range.end => data,
                Ok(_) | Err(Errno::ENXIO) => return Some(()),
                Err(_) => return None,
            };
            range.start = seek(data, Whence::SeekHole).ok()?.min(range.end);
            for at in (data - data % PAGE_BYTES..range.start).step_by(COPY_BYTES) {
                let bytes = &mut buffer[..usize::try_from(range.start - at).ok()?.min(COPY_BYTES)];
                file.read_exact_at(bytes, at).ok()?;
                self.tree.modify_contents(ino, &|it| it.write_changed_pages(at, bytes)).ok()?;
            }
        }
    }

    /// Returns the frames that give the files which survived a power loss their numbers and times.
    pub(super) fn restore_inodes(&self) -> Vec<Frame> {
        let restore = |(&inode, &(ino, modified)): (&u64, &(INodeNo, u64))| {
            let real = fs::symlink_metadata(self.path_of(ino)?).ok()?.ino();
            Some(Frame::RestoreInode { real, inode, modified })
        };
        self.numbers.iter().filter_map(restore).collect()
    }

    fn path_of(&self, ino: INodeNo) -> Option<PathBuf> {
        Some(self.dir.join(self.tree.relative_path(ino)?))
    }

    /// Describes the changes that the mirror after a power loss lacks.
    pub(super) fn describe_losses(&self, after: &Self) -> Vec<String> {
        self.tree.describe_losses(&after.tree)
    }

    /// Makes the real contents of a file durable, unless it has been deleted.
    fn reload(&mut self, ino: INodeNo) {
        let Some(path) = self.path_of(ino) else { return };
        let replace = |bytes: Vec<u8>| {
            let reloaded = self.tree.modify_contents(ino, &|contents| contents.replace(&bytes));
            reloaded.and(self.tree.sync(ino, THREAD)).ok()
        };
        self.is_lost |= fs::read(path).ok().and_then(replace).is_none();
    }

    /// Makes the real contents of all files durable.
    pub(super) fn reload_all(&mut self) {
        // A socket is kept as an empty file, but cannot be read.
        let is_file = |mode: u32| mode & S_IFMT == S_IFREG;
        let files = self.tree.inodes.iter().filter(|(_, inode)| is_file(inode.mode));
        files.map(|(ino, _)| *ino).collect::<Vec<_>>().into_iter().for_each(|ino| self.reload(ino));
    }

    pub(super) fn sync(&mut self) {
        self.apply(&DiskEvent::SyncAll);
        self.end_turn();
        self.has_writes = false;
    }

    /// Replaces the real files with those that survive. Returns whether the servers have written
    /// anything since the load began.
    pub(super) fn cut_power(&mut self, loss: PowerLoss) -> io::Result<bool> {
        self.has_writes |= !self.mapped.is_empty();
        for ino in std::mem::take(&mut self.mapped) {
            // Pages that have changed through a mapping may have been written back too.
            if let Some(path) = self.path_of(ino).filter(|_| loss.writeback != Writeback::Nothing) {
                self.copy_pages(ino, &File::open(path)?, 0..u64::MAX);
            }
        }
        self.copy_permissions();
        self.tree.write_back(loss.writeback, self.last_written, loss.tear.is_some());
        self.tree.roll_back(self.last_written.take().zip(loss.tear));
        for entry in fs::read_dir(&self.dir)? {
            let path = entry?.path();
            fs::remove_file(&path).or_else(|_| fs::remove_dir_all(&path))?;
        }
        self.write_out(INodeNo::ROOT, &self.dir, &mut SortedMap::new()).map(|()| self.has_writes)
    }

    /// Makes `files` the whole, durable contents. A path that ends with a slash is a directory.
    pub(super) fn replace_files(&mut self, files: &BTreeMap<String, Vec<u8>>) -> io::Result<()> {
        *self = Self::new(self.dir.clone());
        for (name, bytes) in files {
            for (end, _) in name.match_indices('/') {
                if self.find(Path::new(&name[..end])).is_none() {
                    let (path, mode) = (name[..end].into(), S_IFDIR | 0o755);
                    self.apply(&DiskEvent::Create { path, mode, target: Vec::new() });
                }
            }
            if !name.ends_with('/') {
                // The event's target becomes the contents of any kind of file.
                let (path, mode) = (name.as_str().into(), S_IFREG | 0o644);
                self.apply(&DiskEvent::Create { path, mode, target: bytes.clone() });
            }
        }

        self.sync();
        self.cut_power(PowerLoss { tear: None, writeback: Writeback::Nothing }).map(drop)
    }

    /// A change of permissions has no event, and is always durable, as it is in real time.
    fn copy_permissions(&mut self) {
        let mode = |ino: &INodeNo| {
            Some((*ino, fs::symlink_metadata(self.path_of(*ino)?).ok()?.permissions().mode()))
        };
        for (ino, mode) in self.tree.inodes.keys().filter_map(mode).collect::<Vec<_>>() {
            self.tree.inodes.entry(ino).and_modify(|inode| inode.mode = mode);
        }
    }

    /// Writes the entries of a directory. `written` has the first path of each file, for its links.
    fn write_out(
        &self,
        directory: INodeNo,
        at: &Path,
        written: &mut SortedMap<INodeNo, PathBuf>,
    ) -> io::Result<()> {
        for (name, ino) in &self.tree.inodes[&directory].children {
            let (path, inode) = (at.join(name), &self.tree.inodes[ino]);
            match (inode.kind, written.get(ino)) {
                (FileType::Directory, _) => {
                    fs::create_dir(&path)?;
                    self.write_out(*ino, &path, written)?;
                }
                (FileType::Symlink, _) => {
                    symlink(OsStr::from_bytes(&inode.contents.read(0, u64::MAX)), &path)?;
                    continue;
                }
                (_, Some(first)) => fs::hard_link(first, &path)?,
                (FileType::NamedPipe, None) => mkfifo(&path, Mode::empty())?,
                (_, None) => {
                    let file = File::create(&path)?;
                    inode
                        .contents
                        .pages()
                        .try_for_each(|(at, page)| file.write_all_at(page, at))?;
                    file.set_len(inode.contents.length())?;
                }
            }
            fs::set_permissions(&path, Permissions::from_mode(inode.mode & 0o7777))?;
            written.insert(*ino, path);
        }
        Ok(())
    }
}
