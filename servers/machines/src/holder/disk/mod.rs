//! A FUSE file system in memory that can discard its unsynced writes, as a power loss does.
//!
//! The kernel drops a file's cached pages whenever the file is opened, so a restarted server cannot
//! read discarded data.

use std::ffi::OsStr;
use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, SystemTime};

use fuser::{
    Config, Errno, FallocateFlags, FileAttr, FileHandle, FileType, Filesystem, FopenFlags,
    Generation, INodeNo, InitFlags, KernelConfig, LockOwner, Mode, OpenFlags, Owner, RenameFlags,
    ReplyAttr, ReplyCreate, ReplyData, ReplyDirectory, ReplyEmpty, ReplyEntry, ReplyStatfs,
    ReplyWrite, ReplyXattr, Request, SecurityContext, Session, SessionACL, SetAttr, TimeOrNow,
    WriteFlags, XattrFlags,
};
use nix::libc;
use nix::mount::MsFlags;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::linux::error_context;
use super::{PowerSwitch, VolatileDisk};
use crate::disk::CAPACITY_BYTES;
use crate::disk::contents::PAGE_BYTES;
use crate::disk::tree::Tree;
use squall_collections::sort;

/// Attributes are never cached, because a power loss changes them behind the kernel's back.
const ATTR_TTL: &Duration = &Duration::ZERO;
/// The time that a sync takes, if it has anything to save.
const SYNC_TIME: Duration = Duration::from_millis(2);

#[derive(Clone)]
struct Disk {
    tree: Arc<Mutex<Tree>>,
    activity: Arc<Mutex<WriteActivity>>,
    power: PowerSwitch,
}

#[derive(Default)]
struct WriteActivity {
    /// Whether anything has been written since the load began.
    has_writes: bool,
    /// Whether the next write cuts the power.
    is_armed: bool,
    /// The file that was being written when the power was cut.
    torn_inode: Option<INodeNo>,
    /// Whether a power loss is imminent, so that no further sync completes.
    stalls_syncs: bool,
    /// Whether a sync is waiting for that power loss.
    has_stalled_sync: bool,
}

/// Mounts an empty disk, and serves it on a new thread. Only process 1 of a machine's own PID
/// namespace may call this, because a torn write stops every other process in it.
pub(super) fn mount(at: &Path, power: PowerSwitch) -> io::Result<Box<dyn VolatileDisk + Send>> {
    let device = File::options().read(true).write(true).open("/dev/fuse");
    let device = device.map_err(error_context("open /dev/fuse"))?;
    let options =
        format!("fd={},rootmode=40000,user_id=0,group_id=0,allow_other", device.as_raw_fd());
    let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV;
    nix::mount::mount(Some("squall"), at, Some("fuse"), flags, Some(options.as_str()))
        .map_err(error_context("mount a FUSE file system"))?;
    let disk = Disk { tree: Arc::new(Mutex::new(Tree::new())), activity: Arc::default(), power };
    let session =
        Session::from_fd(disk.clone(), device.into(), SessionACL::All, Config::default())?;
    thread::spawn(move || session.run());
    let shared = disk.clone();
    super::seccomp::intercept_syncs(at.to_owned(), move || {
        shared.sync_if_powered(Tree::sync_all).unwrap_or_default();
    })
    .map_err(error_context("intercept syncfs"))?;
    Ok(Box::new(disk))
}

impl Disk {
    fn lock_tree(&self) -> MutexGuard<'_, Tree> {
        self.tree.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn lock_activity(&self) -> MutexGuard<'_, WriteActivity> {
        self.activity.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Makes something durable. Once the power is off, dying processes can no longer do so.
    fn sync_if_powered<T>(&self, sync: impl FnOnce(&mut Tree) -> T) -> Result<T, Errno> {
        let mut tree = self.lock_tree();
        if self.power.is_off() { Err(Errno::EIO) } else { Ok(sync(&mut tree)) }
    }

    /// Lets the time pass that a sync of this inode takes. The disk serves nothing else meanwhile.
    fn wait_for_media(&self, ino: INodeNo, thread: u32) {
        if !self.lock_tree().is_dirty(ino, thread) {
            return;
        }
        loop {
            thread::sleep(SYNC_TIME);
            let mut activity = self.lock_activity();
            activity.has_stalled_sync = activity.stalls_syncs;
            if !activity.stalls_syncs || self.power.is_off() {
                return;
            }
        }
    }

    /// Records a write, and cuts the power before it is acknowledged if a tear is due.
    fn record_write(&self, ino: INodeNo) {
        let mut activity = self.lock_activity();
        activity.has_writes = true;
        if std::mem::take(&mut activity.is_armed) && nix::unistd::getpid().as_raw() == 1 {
            activity.torn_inode = Some(ino);
            kill(Pid::from_raw(-1), Signal::SIGSTOP).ok();
            self.power.set_off(true);
        }
    }
}

impl VolatileDisk for Disk {
    fn sync(&self) {
        self.lock_tree().sync_all();
        self.lock_activity().has_writes = false;
    }

    fn tear_next_write(&self, is_armed: bool) {
        self.lock_activity().is_armed = is_armed;
    }

    fn stall_syncs(&self) -> bool {
        let mut activity = self.lock_activity();
        activity.stalls_syncs = true;
        activity.has_stalled_sync
    }

    fn cut_power(&self, seed: u64) -> bool {
        let mut activity = self.lock_activity();
        (activity.stalls_syncs, activity.has_stalled_sync) = (false, false);
        self.lock_tree().roll_back(activity.torn_inode.take().map(|ino| (ino, seed)));
        activity.has_writes
    }
}

fn reply_entry(result: Result<FileAttr, Errno>, reply: ReplyEntry) {
    match result {
        Ok(attributes) => reply.entry(ATTR_TTL, &attributes, Generation(0)),
        Err(error) => reply.error(error),
    }
}

fn reply_attr(result: Result<FileAttr, Errno>, reply: ReplyAttr) {
    match result {
        Ok(attributes) => reply.attr(ATTR_TTL, &attributes),
        Err(error) => reply.error(error),
    }
}

fn reply_empty(result: Result<(), Errno>, reply: ReplyEmpty) {
    match result {
        Ok(()) => reply.ok(),
        Err(error) => reply.error(error),
    }
}

fn reply_data(result: Result<Vec<u8>, Errno>, reply: ReplyData) {
    match result {
        Ok(bytes) => reply.data(&bytes),
        Err(error) => reply.error(error),
    }
}

/// A `size` of zero asks only for the length.
fn reply_xattr(result: Result<Vec<u8>, Errno>, size: u32, reply: ReplyXattr) {
    match result {
        Ok(bytes) if size == 0 => reply.size(u32::try_from(bytes.len()).unwrap_or(u32::MAX)),
        Ok(bytes) if bytes.len() > size as usize => reply.error(Errno::ERANGE),
        Ok(bytes) => reply.data(&bytes),
        Err(error) => reply.error(error),
    }
}

#[rustfmt::skip]
impl Filesystem for Disk {
    fn init(&mut self, _: &Request, config: &mut KernelConfig) -> io::Result<()> {
        // The parts of a direct write could otherwise arrive out of order.
        config.remove_capabilities(InitFlags::FUSE_ASYNC_DIO);
        Ok(())
    }

    fn lookup(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        let mut tree = self.lock_tree();
        reply_entry(tree.lookup(parent, name).and_then(|ino| tree.attributes(ino)), reply);
    }

    fn forget(&self, _: &Request, ino: INodeNo, _: u64) {
        self.lock_tree().forget(ino);
    }

    fn getattr(&self, _: &Request, ino: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        reply_attr(self.lock_tree().attributes(ino), reply);
    }

    fn setattr(
        &self, _: &Request, ino: INodeNo, changes: SetAttr, _: Option<FileHandle>, _: bool,
        reply: ReplyAttr,
    ) {
        let mut tree = self.lock_tree();
        if let Some(size) = changes.size {
            tree.modify_contents(ino, &|contents| contents.resize(size)).ok();
        }
        if let Ok(inode) = tree.inode_mut(ino) {
            inode.mode = changes.mode.map_or(inode.mode, |mode| mode.bits().into());
            inode.modified = match changes.mtime {
                Some(TimeOrNow::SpecificTime(time)) => time,
                Some(TimeOrNow::Now) => SystemTime::now(),
                None => inode.modified,
            };
        }
        reply_attr(tree.attributes(ino), reply);
    }

    fn readlink(&self, _: &Request, ino: INodeNo, reply: ReplyData) {
        let mut tree = self.lock_tree();
        reply_data(tree.inode_mut(ino).map(|inode| inode.contents.read(0, u64::MAX)), reply);
    }

    fn mknod(
        &self, _: &Request, parent: INodeNo, name: &OsStr, kind: FileType, mode: Mode, _: Mode,
        _: u32, _: Owner, _: &[SecurityContext<'_>], reply: ReplyEntry,
    ) {
        if !matches!(kind, FileType::RegularFile | FileType::Socket | FileType::NamedPipe) {
            return reply.error(Errno::EPERM);
        }
        reply_entry(self.lock_tree().create((parent, name), kind, mode.bits().into()), reply);
    }

    fn mkdir(
        &self, _: &Request, parent: INodeNo, name: &OsStr, mode: Mode, _: Mode, _: Owner,
        _: &[SecurityContext<'_>], reply: ReplyEntry,
    ) {
        self.lock_activity().has_writes = true;
        let mode = mode.bits().into();
        reply_entry(self.lock_tree().create((parent, name), FileType::Directory, mode), reply);
    }

    fn create(
        &self, _: &Request, parent: INodeNo, name: &OsStr, mode: Mode, _: Mode, _: OpenFlags,
        _: bool, _: Owner, _: &[SecurityContext<'_>], reply: ReplyCreate,
    ) {
        self.lock_activity().has_writes = true;
        match self.lock_tree().create((parent, name), FileType::RegularFile, mode.bits().into()) {
            Ok(new) => {
                reply.created(ATTR_TTL, &new, Generation(0), FileHandle(0), FopenFlags::empty());
            }
            Err(error) => reply.error(error),
        }
    }

    fn tmpfile(
        &self, _: &Request, _: INodeNo, mode: Mode, _: Mode, _: OpenFlags, _: bool, _: Owner,
        _: &[SecurityContext<'_>], reply: ReplyCreate,
    ) {
        let mut tree = self.lock_tree();
        let ino = tree.create_unnamed(FileType::RegularFile, mode.bits().into());
        // The kernel subtracts the link that the file never had.
        match tree.attributes(ino).map(|new| FileAttr { nlink: 1, ..new }) {
            Ok(new) => {
                reply.created(ATTR_TTL, &new, Generation(0), FileHandle(0), FopenFlags::empty());
            }
            Err(error) => reply.error(error),
        }
    }

    fn setxattr(
        &self, _: &Request, ino: INodeNo, name: &OsStr, value: &[u8], flags: XattrFlags, _: u32,
        _: bool, reply: ReplyEmpty,
    ) {
        self.lock_activity().has_writes = true;
        let mut tree = self.lock_tree();
        let result = tree.inode_mut(ino).and_then(|it| it.xattrs.set(name, value, flags.bits()));
        reply_empty(result, reply);
    }

    fn getxattr(&self, _: &Request, ino: INodeNo, name: &OsStr, size: u32, reply: ReplyXattr) {
        let mut tree = self.lock_tree();
        reply_xattr(tree.inode_mut(ino).and_then(|it| it.xattrs.get(name)), size, reply);
    }

    fn listxattr(&self, _: &Request, ino: INodeNo, size: u32, reply: ReplyXattr) {
        reply_xattr(self.lock_tree().inode_mut(ino).map(|it| it.xattrs.list()), size, reply);
    }

    fn removexattr(&self, _: &Request, ino: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        reply_empty(self.lock_tree().inode_mut(ino).and_then(|it| it.xattrs.remove(name)), reply);
    }

    fn symlink(
        &self, _: &Request, parent: INodeNo, name: &OsStr, target: &Path, _: Owner,
        _: &[SecurityContext<'_>], reply: ReplyEntry,
    ) {
        let mut tree = self.lock_tree();
        let created = tree.create((parent, name), FileType::Symlink, 0o777).and_then(|link| {
            tree.write(link.ino, 0, target.as_os_str().as_bytes())?;
            tree.inode_mut(link.ino)?.contents.sync();
            tree.attributes(link.ino)
        });
        reply_entry(created, reply);
    }

    fn link(&self, _: &Request, ino: INodeNo, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        reply_entry(self.lock_tree().link(ino, parent, name), reply);
    }

    fn unlink(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        reply_empty(self.lock_tree().unlink(parent, name), reply);
    }

    fn rmdir(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        reply_empty(self.lock_tree().unlink(parent, name), reply);
    }

    fn rename(
        &self, _: &Request, parent: INodeNo, name: &OsStr, new_parent: INodeNo, new_name: &OsStr,
        flags: RenameFlags, _: Option<Owner>, reply: ReplyEmpty,
    ) {
        if flags == RenameFlags::RENAME_EXCHANGE {
            let mut tree = self.lock_tree();
            return reply_empty(tree.exchange([(parent, name), (new_parent, new_name)]), reply);
        }
        // The kernel itself enforces `RENAME_NOREPLACE`.
        if !RenameFlags::RENAME_NOREPLACE.contains(flags) {
            return reply.error(Errno::EINVAL);
        }
        reply_empty(self.lock_tree().rename((parent, name), (new_parent, new_name)), reply);
    }

    fn read(
        &self, _: &Request, ino: INodeNo, _: FileHandle, offset: u64, size: u32, _: OpenFlags,
        _: Option<LockOwner>, reply: ReplyData,
    ) {
        let mut tree = self.lock_tree();
        let bytes = tree.inode_mut(ino).map(|inode| inode.contents.read(offset, size.into()));
        reply_data(bytes, reply);
    }

    fn write(
        &self, request: &Request, ino: INodeNo, _: FileHandle, offset: u64, bytes: &[u8],
        _: WriteFlags, flags: OpenFlags, _: Option<LockOwner>, reply: ReplyWrite,
    ) {
        let mut result = self.lock_tree().write(ino, offset, bytes);
        self.record_write(ino);
        if result.is_ok() && flags.0 & libc::O_DSYNC != 0 {
            self.wait_for_media(ino, request.pid());
            let range = (offset, offset + bytes.len() as u64);
            result = self.sync_if_powered(|tree| tree.sync_write(ino, request.pid(), range));
        }
        match result {
            Ok(()) => reply.written(u32::try_from(bytes.len()).unwrap_or(u32::MAX)),
            Err(error) => reply.error(error),
        }
    }

    fn fallocate(
        &self, _: &Request, ino: INodeNo, _: FileHandle, offset: u64, length: u64,
        flags: FallocateFlags, reply: ReplyEmpty,
    ) {
        let mode = flags.bits();
        let is_clearing = mode & (libc::FALLOC_FL_PUNCH_HOLE | libc::FALLOC_FL_ZERO_RANGE) != 0;
        let end = if mode & libc::FALLOC_FL_KEEP_SIZE == 0 { offset + length } else { 0 };
        if !is_clearing && mode & !libc::FALLOC_FL_KEEP_SIZE != 0 {
            return reply.error(Errno::EOPNOTSUPP);
        }
        let result = self.lock_tree().modify_contents(ino, &|file| {
            file.punch_hole(offset, if is_clearing { offset + length } else { offset });
            file.resize(file.length().max(end));
        });
        reply_empty(result, reply);
    }

    fn fsync(&self, request: &Request, ino: INodeNo, _: FileHandle, _: bool, reply: ReplyEmpty) {
        self.wait_for_media(ino, request.pid());
        reply_empty(self.sync_if_powered(|tree| tree.sync(ino, request.pid())).flatten(), reply);
    }

    fn fsyncdir(&self, request: &Request, ino: INodeNo, _: FileHandle, _: bool, reply: ReplyEmpty) {
        self.wait_for_media(ino, request.pid());
        reply_empty(self.sync_if_powered(|tree| tree.sync_directory(ino)), reply);
    }

    fn readdir(
        &self, _: &Request, ino: INodeNo, _: FileHandle, offset: u64, mut reply: ReplyDirectory,
    ) {
        let tree = self.lock_tree();
        let Some(directory) = tree.inodes.get(&ino) else { return reply.error(Errno::ENOENT) };
        // Inode numbers serve as offsets, because they stay valid while entries are removed.
        let mut entries = vec![(1, OsStr::new("."), ino), (2, OsStr::new(".."), ino)];
        let children = directory.children.iter().map(|(name, ino)| (*ino, name));
        let mut children: Vec<_> = children.collect();
        sort::ascending(&mut children);
        for (child, name) in children {
            // Hard links to one file get consecutive offsets.
            let previous = entries.last().map_or(0, |(offset, ..)| *offset);
            entries.push(((child.0 << 8).max(previous + 1), name, child));
        }
        for (next, name, child) in entries.into_iter().filter(|(next, ..)| *next > offset) {
            let kind = tree.inodes.get(&child).map_or(FileType::RegularFile, |inode| inode.kind);
            if reply.add(child, next, kind, name) {
                break;
            }
        }
        reply.ok();
    }

    fn statfs(&self, _: &Request, _: INodeNo, reply: ReplyStatfs) {
        let free = CAPACITY_BYTES.saturating_sub(self.lock_tree().used_bytes) / PAGE_BYTES;
        reply.statfs(CAPACITY_BYTES / PAGE_BYTES, free, free, 1 << 20, 1 << 20, 4_096, 255, 4_096);
    }
}
