//! Derives the events of a disk from a shim's reports and from the real files.
//!
//! A report only says where to look. The names and the bytes come from the real directory, so the
//! mirror cannot come to differ from it, whatever wrote the files.

use std::fs::{self, File, Metadata};
use std::io;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use squall_collections::{SortedMap, SortedSet};
use squall_kernel::{DataChange, DiskEvent, Frame};

use crate::simulation::live::{Reply, Request, execute_on_disk};
use crate::simulation::mirror::Mirror;

/// A change, and the path within the data directory that it concerns.
pub(super) type Change = (DataChange, PathBuf);

pub(super) struct DataDir {
    dir: PathBuf,
    mirror: Option<Mirror>,
    /// Whether the run records its file operations.
    is_recorded: bool,
    /// Whether the debugger needs the name and the bytes of each write.
    pub(super) is_observed: bool,
    last_write: Option<(PathBuf, Vec<u8>)>,
    frames: Vec<Frame>,
    /// The real inode number behind each name. The directory itself has the empty name.
    names: SortedMap<PathBuf, u64>,
    files: SortedMap<u64, KnownFile>,
    last_id: u64,
}

/// A file or a directory, as the events so far describe it.
struct KnownFile {
    /// Its number in the events.
    id: u64,
    names: SortedSet<PathBuf>,
    length: u64,
    modified: Option<SystemTime>,
}

impl DataDir {
    pub(super) fn new(dir: PathBuf, mirror: Option<Mirror>, is_recorded: bool) -> io::Result<Self> {
        let (frames, names, files) = Default::default();
        let mut data = Self {
            dir,
            mirror,
            is_recorded,
            is_observed: false,
            last_write: None,
            frames,
            names,
            files,
            last_id: 0,
        };
        data.open_all(Path::new(""))?;
        Ok(data)
    }

    pub(super) fn take_frames(&mut self) -> Vec<Frame> {
        std::mem::take(&mut self.frames)
    }

    pub(super) const fn take_last_write(&mut self) -> Option<(PathBuf, Vec<u8>)> {
        self.last_write.take()
    }

    pub(super) fn has_name(&self, name: &Path) -> bool {
        self.names.contains_key(name)
    }

    pub(super) fn has_inode(&self, inode: u64) -> bool {
        self.files.contains_key(&inode)
    }

    /// Like [`Self::has_inode`], but also finds a file whose creation no shim has reported.
    pub(super) fn look_for(&mut self, inode: u64) -> Result<bool, String> {
        if !self.has_inode(inode) {
            self.scan()?;
        }
        Ok(self.has_inode(inode))
    }

    /// Performs a request other than a turn.
    pub(super) fn execute(&mut self, request: &Request) -> Result<Reply, String> {
        self.scan()?;
        if self.mirror.as_mut().is_some_and(|mirror| mirror.end_turn().is_none()) {
            return Err("changed its data in a way that a power loss cannot follow".to_owned());
        }
        if *request == Request::Sync {
            return execute_on_disk(request, &self.dir, self.mirror.as_mut(), self.is_recorded);
        }

        // The other requests replace the real files, or their contents.
        self.names.clear();
        for file in std::mem::take(&mut self.files).into_values() {
            self.emit(DiskEvent::Close { file: file.id });
        }
        let reply = execute_on_disk(request, &self.dir, self.mirror.as_mut(), self.is_recorded)?;
        self.open_all(Path::new("")).map_err(describe)?;
        Ok(reply)
    }

    /// Finds all changes that have not been reported.
    pub(super) fn scan(&mut self) -> Result<(), String> {
        self.reconcile(Path::new(""), true).map(drop).map_err(describe)
    }

    /// Looks at an entry that may have been created, emptied or removed.
    pub(super) fn note_entry(&mut self, name: &Path) -> Result<Option<Change>, String> {
        // One call can create several directories.
        let unknown = name.ancestors().take_while(|ancestor| !self.has_name(ancestor)).last();
        let change = self.reconcile(unknown.unwrap_or(name), false).map_err(describe)?;
        Ok(change.map(|change| (change, name.to_owned())))
    }

    /// A name is `None` if it is outside the data directory.
    pub(super) fn note_rename(
        &mut self,
        from: Option<&Path>,
        to: Option<&Path>,
    ) -> Result<Option<Change>, String> {
        let is_followed = |(from, to): &(&Path, &Path)| {
            // Renaming one link of a file to another one does nothing.
            self.has_name(from)
                && to.parent().is_some_and(|parent| self.has_name(parent))
                && self.names.get(*from) != self.names.get(*to)
        };
        let Some((from, to)) = from.zip(to).filter(is_followed) else {
            let changes = [from, to].into_iter().flatten().map(|name| self.note_entry(name));
            return Ok(changes.collect::<Result<Vec<_>, _>>()?.into_iter().flatten().last());
        };

        self.emit(DiskEvent::Rename { from: bytes(from), to: bytes(to), exchanges: false });
        self.forget_name(to);
        for old in self.names_below(from) {
            let new = to.components().chain(old.components().skip(from.components().count()));
            let new: PathBuf = new.collect();
            let inode = self.names.remove(&old).expect("the name is known");
            let names = &mut self.files.get_mut(&inode).expect("a name has a file").names;
            names.remove(&old);
            names.insert(new.clone());
            self.names.insert(new, inode);
        }
        Ok(Some((DataChange::Rename, to.to_owned())))
    }

    /// Returns the change that a write of `count` bytes is. One of no bytes sets the length.
    pub(super) fn describe_write(&self, inode: u64, count: u64) -> Option<Change> {
        let (id, name) = self.identify(inode)?;
        Some((if count == 0 { DataChange::Resize(id) } else { DataChange::Write(id) }, name))
    }

    pub(super) fn note_write(
        &mut self,
        inode: u64,
        count: u64,
        offset: Option<u64>,
        is_synced: bool,
    ) -> Result<(), String> {
        let Some((id, name)) = self.identify(inode) else { return Ok(()) };
        let metadata = fs::metadata(self.dir.join(&name)).map_err(describe)?;
        let (old, new) = (self.files[&inode].length, metadata.len());

        // A write that has made the file longer ends at its new end, whatever its offset seemed.
        let start = match offset {
            _ if count == 0 => None,
            _ if new > old => Some(new.saturating_sub(count).min(old)),
            Some(offset) if offset + count <= new => Some(offset),
            _ => Some(0),
        };
        let end = offset.filter(|offset| new <= old && start == Some(*offset)).map(|at| at + count);
        if new < old || start.is_none() {
            self.emit(DiskEvent::Resize { file: id, length: new });
        }
        if let Some(start) = start {
            self.emit_write(id, &name, start..end.unwrap_or(new), is_synced).map_err(describe)?;
        }
        self.remember(inode, &metadata);
        Ok(())
    }

    /// Makes a file or a directory durable, or all of them if `inode` is 0.
    pub(super) fn note_sync(&mut self, inode: u64) -> Result<Option<Change>, String> {
        if inode == 0 {
            self.scan()?;
            self.emit(DiskEvent::SyncAll);
            return Ok(Some((DataChange::Sync(0), PathBuf::new())));
        }
        let Some((_, name)) = self.identify(inode) else { return Ok(None) };
        self.reconcile(&name, false).map_err(describe)?;
        let Some((id, name)) = self.identify(inode) else { return Ok(None) };
        self.emit(DiskEvent::Sync { file: id });
        Ok(Some((DataChange::Sync(id), name)))
    }

    pub(super) fn note_failed_sync(&mut self, inode: u64) {
        if let Some((id, _)) = self.identify(inode) {
            self.emit(DiskEvent::SyncFailed { file: id });
        }
    }

    /// Emits the events that make an entry match the real one, and returns the first change. The
    /// entries of a known directory are compared only if `is_deep`.
    fn reconcile(&mut self, name: &Path, is_deep: bool) -> io::Result<Option<DataChange>> {
        let metadata = fs::symlink_metadata(self.dir.join(name)).ok();
        let mut change = None;

        let known = self.names.get(name).copied();
        if known.is_some() && known != metadata.as_ref().map(Metadata::ino) {
            for gone in self.names_below(name).iter().rev() {
                self.emit(DiskEvent::Remove { path: bytes(gone) });
                self.forget_name(gone);
            }
            change = Some(DataChange::Remove);
        }
        let Some(metadata) = metadata else { return Ok(change) };
        let is_new = !self.has_name(name);
        if is_new {
            change = Some(self.add_name(name, &metadata)?);
        }

        if metadata.is_file() {
            change = change.or(self.reconcile_contents(name, &metadata)?);
        } else if metadata.is_dir() && (is_new || is_deep) {
            // Removed entries come first, because a new file may have the inode number of one.
            let children = self.names_below(name).into_iter().skip(1);
            let children = children.filter(|child| child.parent() == Some(name));
            let real = self.list(name)?;
            let removed: Vec<_> = children.filter(|child| !real.contains(child)).collect();
            for child in removed.iter().chain(&real) {
                self.reconcile(child, is_deep)?;
            }
        }
        Ok(change)
    }

    fn add_name(&mut self, name: &Path, metadata: &Metadata) -> io::Result<DataChange> {
        let path = bytes(name);
        if let Some((_, first)) = self.identify(metadata.ino()) {
            let still_exists = fs::symlink_metadata(self.dir.join(&first))
                .is_ok_and(|other| other.ino() == metadata.ino());
            if still_exists {
                self.emit(DiskEvent::Link { from: bytes(&first), to: path });
                self.open(name, metadata.ino());
                return Ok(DataChange::Link);
            }
            // An unreported rename has moved it here.
            self.reconcile(&first, false)?;
            return self.add_name(name, metadata);
        }

        let target = fs::read_link(self.dir.join(name)).unwrap_or_default();
        let target = target.into_os_string().into_vec();
        self.emit(DiskEvent::Create { path, mode: metadata.mode(), target });
        self.open(name, metadata.ino());
        Ok(DataChange::Create)
    }

    fn reconcile_contents(
        &mut self,
        name: &Path,
        metadata: &Metadata,
    ) -> io::Result<Option<DataChange>> {
        let &KnownFile { id, length: old, modified, .. } = &self.files[&metadata.ino()];
        let new = metadata.len();
        if old == new && (new == 0 || modified == metadata.modified().ok()) {
            return Ok(None);
        }

        if new < old {
            self.emit(DiskEvent::Resize { file: id, length: new });
        }
        self.emit_write(id, name, 0..new, false)?;
        self.remember(metadata.ino(), metadata);
        Ok(Some(if new < old { DataChange::Resize(id) } else { DataChange::Write(id) }))
    }

    fn emit_write(
        &mut self,
        file: u64,
        name: &Path,
        range: std::ops::Range<u64>,
        is_synced: bool,
    ) -> io::Result<()> {
        if range.is_empty() || self.mirror.is_none() && !self.is_recorded && !self.is_observed {
            return Ok(());
        }
        let length = usize::try_from(range.end - range.start).map_err(io::Error::other)?;
        let mut bytes = vec![0; length];
        File::open(self.dir.join(name))?.read_exact_at(&mut bytes, range.start)?;
        self.last_write = self.is_observed.then(|| (name.to_owned(), bytes.clone()));
        self.emit(DiskEvent::Write { file, offset: range.start, bytes, is_synced });
        Ok(())
    }

    /// Learns the entries that the mirror already has.
    fn open_all(&mut self, name: &Path) -> io::Result<()> {
        let metadata = fs::symlink_metadata(self.dir.join(name))?;
        self.open(name, metadata.ino());
        self.remember(metadata.ino(), &metadata);
        if metadata.is_dir() {
            self.list(name)?.iter().try_for_each(|child| self.open_all(child))?;
        }
        Ok(())
    }

    fn open(&mut self, name: &Path, inode: u64) {
        if !self.has_inode(inode) {
            self.last_id += 1;
            let id = self.last_id;
            self.files.insert(
                inode,
                KnownFile { id, names: SortedSet::new(), length: 0, modified: None },
            );
            self.emit(DiskEvent::Open { path: bytes(name), file: id });
        }
        self.files.get_mut(&inode).expect("the file is known").names.insert(name.to_owned());
        self.names.insert(name.to_owned(), inode);
    }

    fn remember(&mut self, inode: u64, metadata: &Metadata) {
        let file = self.files.get_mut(&inode).expect("the file is known");
        file.length = metadata.len();
        file.modified = metadata.modified().ok();
    }

    fn forget_name(&mut self, name: &Path) {
        let Some(inode) = self.names.remove(name) else { return };
        let file = self.files.get_mut(&inode).expect("a name has a file");
        file.names.remove(name);
        if file.names.is_empty() {
            let id = file.id;
            self.files.remove(&inode);
            self.emit(DiskEvent::Close { file: id });
        }
    }

    /// Returns a file's number in the events, and one of its names.
    fn identify(&self, inode: u64) -> Option<(u64, PathBuf)> {
        let file = self.files.get(&inode)?;
        Some((file.id, file.names.first()?.clone()))
    }

    /// Returns a name and the known ones below it, each before its own descendants.
    fn names_below(&self, name: &Path) -> Vec<PathBuf> {
        let later = self.names.range(name.to_owned()..).map(|(other, _)| other);
        later.take_while(|other| other.starts_with(name)).cloned().collect()
    }

    fn list(&self, directory: &Path) -> io::Result<SortedSet<PathBuf>> {
        let entries = fs::read_dir(self.dir.join(directory))?;
        entries.map(|entry| Ok(directory.join(entry?.file_name()))).collect()
    }

    fn emit(&mut self, event: DiskEvent) {
        if let Some(mirror) = &mut self.mirror {
            mirror.apply(&event);
        }
        if self.is_recorded {
            self.frames.push(Frame::Disk { event });
        }
    }
}

fn bytes(name: &Path) -> Vec<u8> {
    name.as_os_str().as_bytes().to_vec()
}

#[allow(clippy::needless_pass_by_value, reason = "it is an argument of `map_err`")]
fn describe(error: io::Error) -> String {
    format!("has data that squall cannot read ({error})")
}
