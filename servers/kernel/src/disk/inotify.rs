//! inotify. It reports the changes that this machine's own processes make.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use super::paths::{LastLink, Path};
use super::{InodeKey, RealFile};
use crate::abi::{
    AT_FDCWD, AT_SYMLINK_NOFOLLOW, EEXIST, EINVAL, ENOSPC, ENOTDIR, O_CLOEXEC, O_NONBLOCK,
    READABLE, S_IFDIR, S_IFMT,
};
use crate::calls::{Caller, Outcome, fail, require};
use crate::descriptors::{FileId, Object};
use crate::kernel::Kernel;
use crate::memory::{Buffers, c_string, integers, padded};
use crate::readiness::when;
use crate::{Args, Stat};

pub(super) const IN_ACCESS: u32 = 1;
pub(super) const IN_MODIFY: u32 = 2;
pub(super) const IN_ATTRIB: u32 = 4;
pub(super) const IN_CLOSE_WRITE: u32 = 8;
pub(super) const IN_CLOSE_NOWRITE: u32 = 0x10;
pub(super) const IN_OPEN: u32 = 0x20;
const IN_MOVED_FROM: u32 = 0x40;
const IN_MOVED_TO: u32 = 0x80;
const IN_CREATE: u32 = 0x100;
const IN_DELETE: u32 = 0x200;
const IN_DELETE_SELF: u32 = 0x400;
const IN_MOVE_SELF: u32 = 0x800;
const IN_ALL_EVENTS: u32 = 0xfff;
const IN_Q_OVERFLOW: u32 = 0x4000;
const IN_IGNORED: u32 = 0x8000;
const IN_ONLYDIR: u32 = 0x100_0000;
const IN_DONT_FOLLOW: u32 = 0x200_0000;
const IN_MASK_CREATE: u32 = 0x1000_0000;
const IN_MASK_ADD: u32 = 0x2000_0000;
const IN_ISDIR: u32 = 0x4000_0000;
const IN_ONESHOT: u32 = 0x8000_0000;
/// The size of an event without its name, which is padded to a multiple of that.
const EVENT_BYTES: usize = 16;
/// Linux's default limit on unread events. Further ones are replaced by `IN_Q_OVERFLOW`.
const EVENTS_MAX: usize = 16_384;
/// The limit on a machine's watches. Further ones fail with `ENOSPC`.
const WATCHES_MAX: usize = 65_536;

#[derive(Default)]
pub(crate) struct Inotify {
    /// The encoded events.
    pub(crate) events: VecDeque<Vec<u8>>,
    last_watch: u32,
}

#[derive(Clone, Copy)]
pub(super) struct Watch {
    file: FileId,
    number: u32,
    pub(super) inode: InodeKey,
    mask: u32,
}

const fn directory_flag(stat: &Stat) -> u32 {
    when(stat.mode & S_IFMT == S_IFDIR, IN_ISDIR)
}

impl Kernel {
    fn inotify(&mut self, id: FileId) -> Outcome<&mut Inotify> {
        match &mut self.file(id).object {
            Object::Inotify(inotify) => Ok(inotify),
            _ => fail(EINVAL),
        }
    }

    pub(crate) fn close_inotify(&mut self, id: FileId) {
        self.disk.watches.retain(|watch| watch.file != id);
    }

    fn queue_event(&mut self, watch: &Watch, mask: u32, cookie: u32, name: &[u8]) {
        let Ok(Inotify { events, .. }) = self.inotify(watch.file) else { return };
        let length =
            if name.is_empty() { 0 } else { (name.len() + 1).next_multiple_of(EVENT_BYTES) };
        let event = match events.len() {
            ..EVENTS_MAX => {
                [integers(&[watch.number, mask, cookie, length as u32]), padded(name, length)]
                    .concat()
            }
            _ => integers(&[u32::MAX, IN_Q_OVERFLOW, 0, 0]),
        };
        // Linux merges an event with the one before it if only their cookies differ.
        let is_alike = |last: &Vec<u8>| last[..8] == event[..8] && last[12..] == event[12..];
        if !events.back().is_some_and(is_alike) {
            events.push_back(event);
            self.notify(watch.file, READABLE);
        }
    }

    fn end_watch(&mut self, watch: &Watch) {
        self.disk.watches.retain(|it| (it.file, it.number) != (watch.file, watch.number));
        self.queue_event(watch, IN_IGNORED, 0, b"");
    }

    fn publish_event(&mut self, inode: InodeKey, mask: u32, cookie: u32, name: &[u8]) {
        let watches = self.disk.watches.iter().filter(|watch| watch.inode == inode);
        for watch in watches.copied().collect::<Vec<_>>() {
            let is_wanted = watch.mask & mask & IN_ALL_EVENTS != 0;
            if is_wanted {
                self.queue_event(&watch, mask, cookie, name);
            }
            if mask == IN_DELETE_SELF || is_wanted && watch.mask & IN_ONESHOT != 0 {
                self.end_watch(&watch);
            }
        }
    }

    /// Reports that a file has lost a name. `stat` has its attributes from before.
    fn publish_unlink(&mut self, stat: &Stat) {
        if directory_flag(stat) == 0 {
            self.publish_event(stat.key(), IN_ATTRIB, 0, b"");
        }
        if directory_flag(stat) != 0 || stat.links == 1 {
            self.publish_event(stat.key(), IN_DELETE_SELF, 0, b"");
        }
    }
}

impl Caller<'_> {
    pub(crate) fn inotify_init1(&mut self, [flags, ..]: Args) -> Outcome {
        require((flags & !(O_CLOEXEC | O_NONBLOCK)) as u32 == 0, EINVAL)?;
        self.open_object(Object::Inotify(Inotify::default()), flags)
    }

    pub(crate) fn inotify_add_watch(&mut self, [fd, path, mask, ..]: Args) -> Outcome {
        let file = self.lookup(fd)?;
        let mask = mask as u32;
        let number = self.kernel.inotify(file)?.last_watch + 1;
        require(mask != 0, EINVAL)?;
        let last = if mask & IN_DONT_FOLLOW == 0 { LastLink::Follow } else { LastLink::Stop };
        let path = self.load_path(AT_FDCWD, path, last)?;
        let stat = self.stat_real(AT_FDCWD, &path.real(), AT_SYMLINK_NOFOLLOW)?;
        require(mask & IN_ONLYDIR == 0 || directory_flag(&stat) != 0, ENOTDIR)?;
        let watches = &mut self.kernel.disk.watches;
        if let Some(old) = watches.iter_mut().find(|it| (it.file, it.inode) == (file, stat.key())) {
            require(mask & IN_MASK_CREATE == 0, EEXIST)?;
            old.mask = mask | when(mask & IN_MASK_ADD != 0, old.mask);
            return Ok(old.number.into());
        }
        require(watches.len() < WATCHES_MAX, ENOSPC)?;
        watches.push(Watch { file, number, inode: stat.key(), mask });
        self.kernel.inotify(file)?.last_watch = number;
        Ok(number.into())
    }

    pub(crate) fn inotify_rm_watch(&mut self, [fd, number, ..]: Args) -> Outcome {
        let key = (self.lookup(fd)?, number as u32);
        let watch = self.kernel.disk.watches.iter().find(|it| (it.file, it.number) == key);
        let watch = *watch.ok_or(EINVAL)?;
        self.kernel.end_watch(&watch);
        Ok(0)
    }

    pub(crate) fn read_events(&mut self, id: FileId, buffers: &Buffers) -> Outcome {
        let events = &mut self.kernel.inotify(id)?.events;
        if events.is_empty() {
            return self.wait_for_file(id, READABLE, 0);
        }
        let mut bytes = Vec::new();
        while events.front().is_some_and(|it| (bytes.len() + it.len()) as u64 <= buffers.len()) {
            bytes.extend(events.pop_front().unwrap_or_default());
        }
        require(!bytes.is_empty(), EINVAL)?;
        self.scatter(buffers, 0, &bytes)
    }

    /// Returns the real attributes of a directory entry, but only if there are any watches.
    pub(super) fn stat_if_watching(&mut self, path: &Path) -> Option<Stat> {
        self.kernel.disk.watches.first()?;
        self.stat_real(AT_FDCWD, &c_string(&path.entry.real), AT_SYMLINK_NOFOLLOW).ok()
    }

    /// Reports an event to the watches of the directory that contains `path`.
    fn publish_to_parent(&mut self, path: &[u8], mask: u32, cookie: u32) {
        let Some(end) = path.iter().rposition(|byte| *byte == b'/') else { return };
        if let Some(parent) = self.find(&path[..end]).ok().and_then(|it| it.stat) {
            self.kernel.publish_event(parent.key(), mask, cookie, &path[end + 1..]);
        }
    }

    fn publish_use(&mut self, path: &[u8], stat: &Stat, mask: u32) {
        self.publish_to_parent(path, mask | directory_flag(stat), 0);
        self.kernel.publish_event(stat.key(), mask | directory_flag(stat), 0, b"");
    }

    pub(super) fn publish_for_file(&mut self, file: &RealFile, mask: u32) {
        if !self.kernel.disk.watches.is_empty()
            && let Ok(stat) = self.stat_real_fd(file.fd)
        {
            self.publish_use(&file.path, &stat, mask);
        }
    }

    pub(super) fn publish_for_descriptor(&mut self, fd: u64, mask: u32) {
        if !self.kernel.disk.watches.is_empty()
            && let Ok(file) = self.real_file(fd)
        {
            let file =
                RealFile { path: file.path.clone(), listing: None, unread_path: None, ..*file };
            self.publish_for_file(&file, mask);
        }
    }

    pub(super) fn publish_new_attributes(&mut self, path: &Path) {
        if let Some(stat) = self.stat_if_watching(path) {
            self.publish_use(&path.absolute, &stat, IN_ATTRIB);
        }
    }

    pub(super) fn publish_creation(&mut self, path: &Path) {
        if let Some(stat) = self.stat_if_watching(path) {
            // Only the target of a new hard link can already be watched.
            self.kernel.publish_event(stat.key(), IN_ATTRIB, 0, b"");
            self.publish_to_parent(&path.absolute, IN_CREATE | directory_flag(&stat), 0);
        }
    }

    pub(super) fn publish_removal(&mut self, path: &Path, removed: &Stat) {
        self.kernel.publish_unlink(removed);
        self.publish_to_parent(&path.absolute, IN_DELETE | directory_flag(removed), 0);
    }

    pub(super) fn publish_rename(&mut self, from: &Path, to: &Path, replaced: Option<Stat>) {
        let Some(moved) = self.stat_if_watching(to) else { return };
        // A rename between two names of one file does nothing.
        if replaced.is_some_and(|replaced| replaced.key() == moved.key()) {
            return;
        }
        self.kernel.disk.last_cookie += 1;
        let cookie = self.kernel.disk.last_cookie;
        self.publish_to_parent(&from.absolute, IN_MOVED_FROM | directory_flag(&moved), cookie);
        self.publish_to_parent(&to.absolute, IN_MOVED_TO | directory_flag(&moved), cookie);
        self.kernel.publish_event(moved.key(), IN_MOVE_SELF, 0, b"");
        if let Some(replaced) = replaced {
            self.kernel.publish_unlink(&replaced);
        }
    }
}
