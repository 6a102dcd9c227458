//! Real files. The real kernel stores them, and the model hides what would differ between runs.
//!
//! The data directory and the upper tree of the [`view`] are *private*: they live in directories
//! of the run, and get inode numbers and times from the model. All other files are *installed*
//! ones, which are assumed not to change.

pub(crate) mod asynchronous;
mod change_times;
mod checkpoints;
pub(crate) mod crash_points;
pub(crate) mod errors;
pub(crate) mod fifo;
pub(crate) mod inotify;
pub(crate) mod locks;
mod names;
mod open;
mod open_files;
pub(crate) mod paths;
mod peer_locks;
mod snapshots;
mod sqlite;
mod status;
pub(crate) mod system_files;
mod times;
pub(crate) mod view;

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use self::crash_points::{CrashPoints, Operation};
use self::fifo::Fifo;
use self::inotify::{IN_CLOSE_NOWRITE, IN_CLOSE_WRITE, Watch};
use self::locks::{Lock, LockOwner};
use self::peer_locks::PeerLocks;
use self::view::{Area, View};
use crate::abi::{O_ACCMODE, O_DIRECT, O_SYNC};
use crate::calls::Caller;
use crate::descriptors::{FileId, Object};
use crate::kernel::Kernel;
use crate::{Call, DiskEvent, DiskFailure, Frame};

/// The flags of a file that the model implements. On the real file, they would only cost time.
pub(crate) const MODELED_FLAGS: u64 = O_SYNC | O_DIRECT;

/// The inode numbers in the data directory are below this. In the view, each machine has a range of
/// this size.
const VIEW_INODES: u64 = 1 << 32;

/// The inode numbers that squall gives to the files with which a container's disks start.
pub const INITIAL_INODES: core::ops::Range<u64> = VIEW_INODES / 2..VIEW_INODES;

/// A file's real device and inode numbers. They differ between runs, so they are only compared for
/// equality.
pub(crate) type InodeKey = [u64; 2];

#[derive(Default)]
pub(crate) struct Disk {
    /// The private files, by their real inode numbers.
    inodes: BTreeMap<u64, Inode>,
    last_inode: u64,
    /// In a container, the user and group of a file, by the inode number that programs see.
    pub(crate) owners: BTreeMap<u64, [u32; 2]>,
    /// The change times that are not modification times, by the inode number that programs see.
    change_times: BTreeMap<u64, u64>,
    /// The wall time of the last change, which also serves for files that are not known yet.
    last_change: u64,
    pub(crate) crash_points: CrashPoints,
    pub(crate) failure: Option<DiskFailure>,
    pub(crate) stalls_syncs: bool,
    /// The files whose real descriptors have yet to be closed, each with its flags.
    closing: Vec<(RealFile, u64)>,
    pub(crate) view: View,
    locks: Vec<Lock>,
    peer_locks: PeerLocks,
    fifos: Vec<Fifo>,
    watches: Vec<Watch>,
    /// The number that has connected the two inotify events of the last rename.
    last_cookie: u32,
}

#[derive(Clone, Copy)]
struct Inode {
    number: u64,
    modified: u64,
    accessed: Option<u64>,
    /// Whether the machines that share the file have been given this number.
    is_published: bool,
}

impl Inode {
    const fn new(number: u64, modified: u64) -> Self {
        Self { number, modified, accessed: None, is_published: false }
    }
}

pub(crate) struct RealFile {
    pub(crate) fd: u64,
    /// Its path in the view.
    path: Vec<u8>,
    pub(crate) area: Area,
    is_directory: bool,
    /// The real inode number if the file is private, and otherwise the one that programs see.
    inode: u64,
    /// The entries of a directory that have not been read yet, once reading has begun.
    listing: Option<VecDeque<Vec<u8>>>,
    /// The last `flock` operation, which a restored machine repeats, or 0.
    flock: u64,
    /// Whether its next sync must report that a sync through another open file has failed.
    has_sync_error: bool,
    /// Its path in the data directory, if its first read has yet to be reported.
    unread_path: Option<Vec<u8>>,
}

impl RealFile {
    pub(crate) const fn is_private(&self) -> bool {
        self.area.is_private()
    }
}

impl Disk {
    /// Ends all faults. squall then empties each tmpfs, and after a power loss replaces the data.
    pub(crate) fn reset(&mut self, loses_power: bool) {
        self.crash_points.disarm();
        self.failure = None;
        self.stalls_syncs = false;
        assert!(self.locks.is_empty(), "locks end with their owners");
        if loses_power {
            self.inodes.retain(|_, inode| inode.number >= VIEW_INODES);
        }
        self.view.clear_cache();
    }

    pub(crate) fn restore_inode(&mut self, real: u64, number: u64, modified: u64) {
        self.inodes.insert(real, Inode::new(number, modified));
    }
}

impl Kernel {
    /// Returns the model's attributes of a private file.
    fn inode(&mut self, real: u64, area: Area) -> &mut Inode {
        let Disk { inodes, last_inode, last_change, .. } = &mut self.disk;
        let range = if area == Area::Data { 0 } else { u64::from(self.config.index) + 1 };
        inodes.entry(real).or_insert_with(|| {
            *last_inode += 1;
            let number = range * VIEW_INODES + *last_inode + 1;
            Inode::new(number, *last_change)
        })
    }

    /// Both a power loss and the story of a finding need the changes to the data.
    fn reports_changes(&self, area: Area) -> bool {
        let has_story = self.config.reports_files && self.delays.is_none();
        area == Area::Data && (self.config.reports_disk || has_story)
    }

    fn report_disk(&mut self, area: Area, event: impl FnOnce() -> DiskEvent) {
        if self.reports_changes(area) {
            let event = event();
            self.effects.add_disk_event(&event);
            let frames =
                if self.config.reports_disk { &mut self.outbox } else { &mut self.observations };
            frames.push(Frame::Disk { event });
        }
    }

    pub(crate) fn report_data(&mut self, event: DiskEvent) {
        self.report_disk(Area::Data, || event);
    }

    /// Returns the path of an open file, if it is in the data directory.
    pub(crate) fn data_path(&mut self, id: FileId) -> Option<Vec<u8>> {
        match &self.file(id).object {
            Object::Real(RealFile { area: Area::Data, path, .. }) => Some(path.clone()),
            _ => None,
        }
    }

    pub(crate) fn close_real(&mut self, file: FileId, real: RealFile, flags: u64) {
        self.report_disk(real.area, || DiskEvent::Close { file });
        self.release_locks(LockOwner::File(file), None);
        self.disk.closing.push((real, flags));
    }

    fn touch(&mut self, path: &[u8], area: Area, real_inode: u64) {
        self.disk.last_change = self.clock.wall();
        self.set_modified(path, area, real_inode, self.clock.wall());
    }

    fn set_modified(&mut self, path: &[u8], area: Area, real_inode: u64, modified: u64) {
        let inode = self.inode(real_inode, area);
        inode.modified = modified;
        let inode = inode.number;
        self.disk.change_times.remove(&inode);
        self.publish_change(path, area, real_inode);
        self.report_data(DiskEvent::Touch { inode, modified });
    }
}

impl Caller<'_> {
    pub(crate) fn close_real_files(&mut self) {
        while let Some((file, flags)) = self.kernel.disk.closing.pop() {
            let event = if flags & O_ACCMODE == 0 { IN_CLOSE_NOWRITE } else { IN_CLOSE_WRITE };
            self.publish_for_file(&file, event);
            self.forward(Call::Close, [file.fd]).ok();
        }
    }
}
