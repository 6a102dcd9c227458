//! Reports a machine's changes to the view, so that a power loss can undo the unsynced ones.
//!
//! A path is *followed* from its first change after [`Frame::FollowView`], at which its old state
//! counts as durable. A change that the events cannot express *settles* the files instead: all of
//! them become durable, as a real kernel may make them at any time, and none is followed any more.
//!
//! # Invariants
//!
//! - A followed path is missing, or names a regular file with one link and no writable mapping.
//! - A machine that follows nothing behaves as if this module did not exist.

use alloc::collections::BTreeSet;
use alloc::vec;
use alloc::vec::Vec;

use super::{Area, Entry};
use crate::abi::{S_IFMT, S_IFREG};
use crate::calls::{Caller, Outcome};
use crate::descriptors::{FileId, Object};
use crate::disk::Operation;
use crate::disk::paths::{Path, below, parent_of};
use crate::kernel::Kernel;
use crate::{Arg, Call, Frame, ViewEvent};

/// The limit on each set of paths. At it, the files settle, or their uses are reported again.
const PATHS_MAX: usize = 4_096;
/// A file that is larger than this before its first change is not followed.
const ADOPTED_BYTES_MAX: u64 = 32 << 20;

/// The files with these parts in their paths are logs, caches or the state of running processes.
const VOLATILE_PREFIXES: [&[u8]; 4] = [b"/memfd", b"/run/", b"/squall-", b"/var/log/"];
const VOLATILE_NAME_PREFIXES: [&[u8]; 6] = [
    b".cache",
    b"__pycache__",
    b"etilqs_",
    b"hsperfdata_",
    b"node-compile-cache",
    b"v8-compile-cache",
];
const VOLATILE_EXTENSIONS: [&[u8]; 5] = [b"lock", b"log", b"pid", b"pyc", b"sock"];

#[derive(Default)]
pub(super) struct Durability {
    can_lose_power: bool,
    followed: BTreeSet<Vec<u8>>,
    /// The files that can change without a call, by the inode numbers that programs see.
    mapped: BTreeSet<u64>,
    /// The paths that a [`Frame::ViewUsed`] has reported without a change, and with one.
    reported: [BTreeSet<Vec<u8>>; 2],
}

fn is_volatile(path: &[u8]) -> bool {
    let mut names = path.split(|byte| *byte == b'/');
    let mut extensions = path[parent_of(path).len()..].split(|byte| *byte == b'.').skip(1);
    VOLATILE_PREFIXES.iter().any(|prefix| path.starts_with(prefix))
        || parent_of(path) == b"/dev/shm"
        || path.ends_with(b"-shm")
        || names.any(|name| VOLATILE_NAME_PREFIXES.iter().any(|prefix| name.starts_with(prefix)))
        || extensions.any(|extension| VOLATILE_EXTENSIONS.contains(&extension))
}

impl Kernel {
    /// Handles [`Frame::FollowView`].
    pub(crate) fn follow_view(&mut self, can_lose_power: bool) {
        let state = &mut self.disk.view.durability;
        state.can_lose_power = can_lose_power;
        state.followed.clear();
        state.reported = Default::default();
    }

    /// Returns whether a server could keep its data at a path of the view.
    fn may_hold_data(&self, path: &[u8], area: Area) -> bool {
        self.config.shares_view
            && self.config.is_copy_on_write
            && !self.is_container()
            && !matches!(area, Area::System | Area::Data)
            && !is_volatile(path)
    }

    pub(in crate::disk) fn is_followed(&self, path: &[u8]) -> bool {
        self.disk.view.durability.followed.contains(path)
    }

    pub(in crate::disk) fn report_view(&mut self, event: ViewEvent) {
        self.observations.push(Frame::View { event });
    }

    /// Tells squall about the use of a path, from which it learns which files machines share.
    fn report_use(&mut self, path: &[u8], is_change: bool) {
        let reported = &mut self.disk.view.durability.reported[usize::from(is_change)];
        if reported.len() >= PATHS_MAX {
            reported.clear();
        }
        if reported.insert(path.to_vec()) {
            self.observations.push(Frame::ViewUsed { path: path.to_vec(), is_change });
        }
    }

    pub(in crate::disk) fn report_view_open(&mut self, path: &Path) {
        let area = path.entry.area;
        if area.is_private()
            && path.entry.kind() == S_IFREG
            && self.may_hold_data(&path.absolute, area)
        {
            self.report_use(&path.absolute, false);
        }
    }

    /// Settles the files if one at or below a path is followed. The empty path is the root.
    pub(in crate::disk) fn settle_view(&mut self, path: &[u8]) {
        let followed = &mut self.disk.view.durability.followed;
        if followed.iter().any(|file| below(file, path).is_some()) {
            followed.clear();
            self.report_view(ViewEvent::Settle);
        }
    }

    /// Stops following an open file for good, because it has a writable mapping.
    pub(crate) fn exclude_mapped_file(&mut self, id: FileId) {
        let Object::Real(file) = &self.file(id).object else { return };
        let (path, area, inode) = (file.path.clone(), file.area, file.inode);
        if self.may_hold_data(&path, area)
            && let Some(inode) = self.disk.inodes.get(&inode)
        {
            self.disk.view.durability.mapped.insert(inode.number);
            self.settle_view(&path);
        }
    }

    pub(in crate::disk) fn record_view_creation(&mut self, path: &[u8], mode: u32) {
        if mode & S_IFMT == S_IFREG && self.is_followed(path) {
            self.report_view(ViewEvent::Create { path: path.to_vec(), mode });
        } else {
            self.settle_view(path);
        }
    }

    pub(in crate::disk) fn record_view_removal(&mut self, path: &[u8]) {
        if self.is_followed(path) {
            self.report_view(ViewEvent::Remove { path: path.to_vec() });
        } else {
            self.settle_view(path);
        }
    }

    pub(in crate::disk) fn record_view_rename(&mut self, from: &[u8], to: &[u8], exchanges: bool) {
        if !exchanges && self.is_followed(from) && self.is_followed(to) {
            self.report_view(ViewEvent::Rename { from: from.to_vec(), to: to.to_vec() });
        } else {
            self.settle_view(from);
            self.settle_view(to);
        }
    }
}

impl Caller<'_> {
    /// Begins to follow a path that is about to change, if possible, and lets a crash strike.
    pub(in crate::disk) fn prepare_view_change(
        &mut self,
        path: &[u8],
        entry: &Entry,
    ) -> Outcome<()> {
        if !self.kernel.may_hold_data(path, entry.area) {
            return Ok(());
        }
        let is_file = matches!(entry.kind(), 0 | S_IFREG);
        self.kernel.report_use(path, is_file);
        if !is_file || !self.kernel.disk.view.durability.can_lose_power {
            return Ok(());
        }

        if !self.kernel.is_followed(path) {
            if self.kernel.disk.view.durability.followed.len() >= PATHS_MAX {
                self.kernel.settle_view(b"");
            }
            if let Some(stat) = entry.stat {
                let Some(bytes) = self.read_for_adoption(entry) else { return Ok(()) };
                let path = path.to_vec();
                self.kernel.report_view(ViewEvent::Adopt { path, mode: stat.mode, bytes });
            }
            self.kernel.disk.view.durability.followed.insert(path.to_vec());
        }
        self.stop_after_sending()
    }

    /// Like [`Caller::prepare_view_change`], for both paths of a rename.
    pub(in crate::disk) fn prepare_view_rename(&mut self, from: &Path, to: &Path) -> Outcome<()> {
        self.prepare_view_change(&from.absolute, &from.entry)?;
        self.prepare_view_change(&to.absolute, &to.entry)
    }

    /// Like [`Caller::prepare_view_change`], for an open file. Returns its path if it is followed.
    pub(in crate::disk) fn prepare_view_write(&mut self, fd: u64) -> Outcome<Option<Vec<u8>>> {
        let file = self.real_file(fd)?;
        if !matches!(file.area, Area::Upper | Area::Temp) {
            return Ok(None);
        }
        let (path, area, inode) = (file.path.clone(), file.area, file.inode);
        if !self.kernel.may_hold_data(&path, area) {
            return Ok(None);
        }
        if !self.kernel.disk.view.durability.can_lose_power {
            self.kernel.report_use(&path, true);
            return Ok(None);
        }

        // A file that has been removed or replaced keeps its former path.
        let Ok(entry) = self.find(&path) else { return Ok(None) };
        if entry.stat.is_none_or(|stat| stat.inode != inode) {
            return Ok(None);
        }
        self.prepare_view_change(&path, &entry)?;
        Ok(self.kernel.is_followed(&path).then_some(path))
    }

    /// Returns the contents of a regular file, unless it cannot be followed.
    fn read_for_adoption(&mut self, entry: &Entry) -> Option<Vec<u8>> {
        let stat = entry.stat.filter(|stat| stat.size <= ADOPTED_BYTES_MAX)?;
        if entry.area.is_private() {
            let disk = &self.kernel.disk;
            let inode = disk.inodes.get(&stat.inode);
            let is_mapped =
                inode.is_some_and(|it| disk.view.durability.mapped.contains(&it.number));
            if is_mapped || stat.links > 1 {
                return None;
            }
        }

        let mut bytes = vec![0; stat.size as usize];
        let source = self.call_at(Call::Openat, &entry.real, [0, 0]).ok()?;
        let args = [Arg::Value(source), Arg::Out(&mut bytes), Arg::Value(stat.size)];
        let count = self.real(Call::Read, &mut { args });
        self.forward(Call::Close, [source]).ok()?;
        (count.ok()? == stat.size).then_some(bytes)
    }

    /// Syncs an open file or directory of the view. That takes time only if it can save anything.
    pub(in crate::disk) fn sync_in_view(&mut self, id: FileId) -> Outcome {
        let Object::Real(file) = &self.kernel.file(id).object else { return Ok(0) };
        let (path, inode, is_directory) = (file.path.clone(), file.inode, file.is_directory);
        let saves_changes = if is_directory {
            self.kernel.disk.view.durability.followed.iter().any(|file| parent_of(file) == path)
        } else {
            self.kernel.is_followed(&path)
                && self.find(&path)?.stat.is_some_and(|stat| stat.inode == inode)
        };
        if !saves_changes {
            return Ok(0);
        }

        self.wait_for_media()?;
        if is_directory {
            self.kernel.report_view(ViewEvent::SyncDirectory { path });
            self.kernel.count_operation(Operation::Sync, "syncing", b"/a directory");
        } else {
            self.kernel.disk.set_dirty(inode, false);
            self.count_operation(Operation::Sync, "syncing", &path);
            self.kernel.report_view(ViewEvent::Sync { path });
        }
        Ok(0)
    }
}
