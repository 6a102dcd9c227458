//! The calls that create, remove and rename entries.

use alloc::sync::Arc;
use alloc::vec::Vec;

use super::Operation;
use super::paths::{LastLink, Path, below, parent_of};
use super::status::lower_inode_number;
use super::view::{Area, Contents, REMOVED_DIR};
use crate::abi::{
    AT_FDCWD, AT_REMOVEDIR, AT_SYMLINK_NOFOLLOW, EACCES, EBUSY, EEXIST, EINVAL, EISDIR, ENOENT,
    ENOTDIR, ENOTEMPTY, EXDEV, S_IFDIR, S_IFLNK, S_IFMT, S_IFREG, S_IFSOCK,
};
use crate::calls::{Caller, Outcome, Stop, fail, require, unsupported};
use crate::delays::Step;
use crate::descriptors::Object;
use crate::memory::c_string;
use crate::{Arg, Args, Call, DiskEvent, SDK_DIR, Stat};

const RENAME_EXCHANGE: u64 = 2;
const AT_SYMLINK_FOLLOW: u64 = 0x400;

impl Caller<'_> {
    /// Lets the thread be delayed before its first change at a path. The calls by which it has
    /// examined that path were free, so no delay could follow them.
    pub(super) fn delay_before_change(&mut self, path: &Path, call: Call) -> Outcome<()> {
        let was_examined_freely = matches!(path.entry.area, Area::Lower | Area::Merged);
        if !was_examined_freely {
            return Ok(());
        }
        let has_yielded = core::mem::replace(&mut self.thread().attempt.has_yielded, true);
        if !has_yielded && self.kernel.delays_at(Step::Before(call)) {
            return Err(Stop::Yield);
        }
        Ok(())
    }

    /// Makes `path` name the real location at which its entry can be created.
    pub(super) fn prepare_new_entry(&mut self, path: &mut Path) -> Outcome<()> {
        let exists = match path.entry.area {
            Area::System => self.stat_path(path).is_ok(),
            _ => path.entry.stat.is_some(),
        };
        require(!exists, EEXIST)?;

        self.charge_quota(0, 1)?;
        self.prepare_location(path)
    }

    pub(super) fn record_creation(&mut self, path: &Path, target: Vec<u8>) -> Outcome {
        self.publish_creation(path);
        let area = path.entry.area;
        if !area.is_private() {
            return Ok(0);
        }

        // The real kernel may have reused the number of a deleted file.
        let stat = self.stat_real(AT_FDCWD, &c_string(&path.entry.real), AT_SYMLINK_NOFOLLOW)?;
        self.kernel.disk.inodes.remove(&stat.inode);
        let inode = self.kernel.inode(stat.inode, area).number;
        if self.kernel.is_container() {
            let creator = self.credentials();
            self.record_owner(inode, creator);
        }

        self.kernel.record_view_creation(&path.absolute, stat.mode);
        let event = || DiskEvent::Create { path: path.in_data(), mode: stat.mode, target };
        self.record_name_change(path, (Operation::Name, "creating"), event)?;
        self.kernel.report_disk(area, || DiskEvent::Number { path: path.in_data(), inode });
        self.kernel.touch(&path.absolute, area, stat.inode);
        Ok(0)
    }

    fn record_name_change(
        &mut self,
        path: &Path,
        (kind, verb): (Operation, &str),
        event: impl FnOnce() -> DiskEvent,
    ) -> Outcome {
        self.touch_parent(&path.absolute)?;
        self.kernel.report_disk(path.entry.area, event);
        self.count_operation(kind, verb, &path.absolute);
        self.is_free = match path.entry.area {
            Area::Merged => self.kernel.is_free(Area::Upper),
            area => self.kernel.is_free(area),
        };
        Ok(0)
    }

    fn touch_parent(&mut self, path: &[u8]) -> Outcome<()> {
        let directory = parent_of(path);
        let parent = self.find(directory)?;
        let Some(stat) = parent.stat.filter(|_| parent.area.is_private()) else { return Ok(()) };

        // No call has created the root of a disk.
        if self.kernel.path_on_disk(directory) == Some(b"") {
            let volume = self.kernel.find_volume(directory);
            let path = volume.map(|(volume, _)| volume.location.clone()).unwrap_or_default();
            let inode = self.kernel.inode(stat.inode, Area::Data).number;
            self.kernel.report_data(DiskEvent::Number { path, inode });
        }
        self.kernel.touch(directory, parent.area, stat.inode);
        Ok(())
    }

    /// Makes a real call that changes a directory.
    fn change_name(&mut self, call: Call, path: &Path, rest: [u64; 2]) -> Outcome {
        self.prepare_change(path.entry.area, true)?;
        self.call_on_path(call, path, rest)
    }

    pub(crate) fn mkdirat(&mut self, [dir, path, mode, ..]: Args) -> Outcome {
        let mut path = self.load_path(dir, path, LastLink::Keep)?;
        require(path.absolute != SDK_DIR.as_bytes(), EEXIST)?;
        if path.entry.stat.is_none() {
            self.delay_before_change(&path, Call::Mkdirat)?;
        }
        self.prepare_new_entry(&mut path)?;
        self.change_name(Call::Mkdirat, &path, [mode, 0])?;
        self.record_creation(&path, Vec::new())
    }

    /// Creates the missing directories of an absolute path, as Docker does for a working directory.
    pub(super) fn create_directories(&mut self, whole: &[u8]) -> Outcome<()> {
        for end in (1..=whole.len()).filter(|at| whole.get(*at).is_none_or(|byte| *byte == b'/')) {
            let mut path = self.resolve(AT_FDCWD, &whole[..end], LastLink::Follow)?;
            if path.entry.stat.is_none() {
                self.prepare_new_entry(&mut path)?;
                self.change_name(Call::Mkdirat, &path, [0o755, 0])?;
                self.record_creation(&path, Vec::new())?;
            }
        }
        Ok(())
    }

    pub(crate) fn mknodat(&mut self, [dir, path, mode, ..]: Args) -> Outcome {
        let mut path = self.load_path(dir, path, LastLink::Keep)?;
        self.make_node(&mut path, mode as u32)
    }

    pub(crate) fn make_node(&mut self, path: &mut Path, mode: u32) -> Outcome {
        if self.kernel.is_in_shared_volume(&path.absolute) {
            return unsupported("created a socket or a named pipe in a volume that services share");
        }
        let config = &self.kernel.config;
        let is_shared = config.shares_view || !config.is_copy_on_write;
        let is_outside = matches!(path.entry.area, Area::Lower | Area::Upper);

        if mode & S_IFMT == S_IFSOCK && is_shared && is_outside && path.entry.stat.is_none() {
            let parent = self.find(parent_of(&path.absolute))?;
            require(self.is_writable(&parent), EACCES)?;
            self.create_temp_dir()?;
            path.entry = Arc::new(self.kernel.privatize_socket(&path.absolute));
        } else {
            self.prepare_new_entry(path)?;
        }
        self.change_name(Call::Mknodat, path, [mode.into(), 0])?;
        self.record_creation(path, Vec::new())
    }

    pub(crate) fn symlinkat(&mut self, [target, dir, path, ..]: Args) -> Outcome {
        let target = self.load_string(target)?;
        let mut path = self.load_path(dir, path, LastLink::Keep)?;
        self.delay_before_change(&path, Call::Symlinkat)?;
        self.prepare_new_entry(&mut path)?;
        require(!path.has_final_slash(), ENOENT)?;

        self.prepare_change(path.entry.area, true)?;
        self.create_real_link(&target, &path.entry.real)?;
        self.record_creation(&path, target)
    }

    pub(crate) fn unlinkat(&mut self, [dir, path, flags, ..]: Args) -> Outcome {
        let mut path = self.load_path(dir, path, LastLink::Keep)?;
        let removes_directory = flags & AT_REMOVEDIR != 0;
        let is_directory = path.entry.kind() == S_IFDIR;

        // A lower file may be copied without its contents, so its removal must not fail.
        require(flags & !AT_REMOVEDIR == 0, EINVAL)?;
        match path.last_name() {
            b"" | b"." | b".." if !removes_directory => return fail(EISDIR),
            b"" => return fail(EBUSY),
            b"." => return fail(EINVAL),
            b".." => return fail(ENOTEMPTY),
            _ if path.entry.area == Area::System => return self.stat_path(&path).and(fail(EACCES)),
            _ => require(path.entry.stat.is_some(), ENOENT)?,
        }
        self.require_no_volume(&path)?;
        if path.entry.area == Area::Lower && !is_directory {
            require(!path.has_final_slash(), ENOTDIR)?;
            let parent = self.find(parent_of(&path.absolute))?;
            require(self.is_writable(&parent), EACCES)?;
            require(!removes_directory, ENOTDIR)?;
        }

        self.prepare_view_change(&path.absolute, &path.entry)?;
        let contents =
            if self.is_open_lower_file(&path) { Contents::Keep } else { Contents::Discard };
        self.copy_up(&mut path, contents)?;
        if removes_directory {
            self.detach_if_empty(&path.entry)?;
        }
        let removed = self.stat_if_watching(&path);
        self.change_name(Call::Unlinkat, &path, [flags, 0])?;

        self.kernel.mark_relinked(&path);
        self.forget_entry(&path);
        self.add_whiteout(&path.absolute)?;
        if let Some(removed) = removed {
            self.publish_removal(&path, &removed);
        }
        if is_directory {
            self.move_open_paths(&path.absolute, REMOVED_DIR, Moved::default());
        }
        self.kernel.record_view_removal(&path.absolute);
        let event = || DiskEvent::Remove { path: path.in_data() };
        self.record_name_change(&path, (Operation::Name, "removing"), event)
    }

    fn require_no_volume(&self, path: &Path) -> Outcome<()> {
        require(!matches!(self.kernel.find_volume(&path.absolute), Some((_, []))), EBUSY)
    }

    fn is_open_lower_file(&self, path: &Path) -> bool {
        let stat = path.entry.stat.filter(|_| path.entry.area == Area::Lower);
        stat.is_some_and(|stat| !self.open_lower_files(lower_inode_number(&stat)).is_empty())
    }

    /// Empties the cache if it may hold an entry that has changed.
    fn forget_entry(&mut self, path: &Path) {
        if matches!(path.entry.kind(), S_IFDIR | S_IFLNK) {
            self.kernel.disk.view.clear_cache();
        }
    }

    /// Fails unless an entry can get a name in the directory of another.
    fn require_same_device(&self, from: &Path, to: &Path) -> Outcome<()> {
        let [from, to] = [from, to].map(|path| {
            let volume = self.kernel.find_volume(&path.absolute).map(|(volume, _)| volume);
            (self.kernel.device_of(path.entry.area), volume)
        });
        require(from == to, EXDEV)
    }

    /// Makes a real call on two paths.
    fn call_on_paths(&mut self, call: Call, from: &Path, to: &Path, flags: u64) -> Outcome {
        self.prepare_change(to.entry.area, true)?;
        let (from, to) = (from.real(), to.real());
        let directory = || Arg::Value(AT_FDCWD);
        let args = [directory(), Arg::In(&from), directory(), Arg::In(&to), Arg::Value(flags)];
        self.real(call, &mut { args })
    }

    pub(crate) fn linkat(&mut self, [from_dir, from, to_dir, to, flags, _]: Args) -> Outcome {
        let last = if flags & AT_SYMLINK_FOLLOW == 0 { LastLink::Stop } else { LastLink::Follow };
        let mut from = self.load_path(from_dir, from, last)?;
        self.stat_path(&from)?;
        let mut to = self.load_path(to_dir, to, LastLink::Keep)?;
        self.delay_before_change(&to, Call::Linkat)?;

        self.prepare_new_entry(&mut to)?;
        self.require_same_device(&from, &to)?;
        self.copy_up(&mut from, Contents::Keep)?;
        self.call_on_paths(Call::Linkat, &from, &to, 0)?;

        self.forget_entry(&from);
        self.kernel.mark_relinked(&from);
        self.publish_creation(&to);
        let inode = from.entry.stat.map_or(0, |stat| stat.inode);
        self.kernel.publish_change(&to.absolute, to.entry.area, inode);
        self.kernel.settle_view(&from.absolute);
        self.kernel.settle_view(&to.absolute);
        let event = || DiskEvent::Link { from: from.in_data(), to: to.in_data() };
        self.record_name_change(&to, (Operation::Name, "linking"), event)
    }

    pub(crate) fn renameat2(&mut self, [from_dir, from, to_dir, to, flags, _]: Args) -> Outcome {
        let exchanges = flags & RENAME_EXCHANGE != 0;
        let mut from = self.load_path(from_dir, from, LastLink::Keep)?;
        let mut to = self.load_path(to_dir, to, LastLink::Keep)?;
        self.require_same_device(&from, &to)?;
        for path in [&from, &to] {
            require(!matches!(path.last_name(), b"" | b"." | b".."), EBUSY)?;
            self.require_no_volume(path)?;
        }

        if from.entry.stat.is_some() {
            self.prepare_view_rename(&from, &to)?;
        }
        let replaced = self.stat_if_watching(&to);
        let replaces_directory = to.entry.kind() == S_IFDIR && !exchanges;
        self.prepare_rename(&mut from, &mut to, flags)?;
        let replaced = self.stat_if_watching(&to).or(replaced).filter(|_| !exchanges);
        self.call_on_paths(Call::Renameat2, &from, &to, flags)?;
        if from.absolute == to.absolute {
            return Ok(0);
        }

        self.forget_entry(&from);
        self.forget_entry(&to);
        self.kernel.mark_relinked(&from);
        self.kernel.mark_relinked(&to);
        self.add_whiteout(&from.absolute)?;
        if replaces_directory {
            self.move_open_paths(&to.absolute, REMOVED_DIR, Moved::default());
        }
        self.record_rename(&from, &to, replaced, exchanges)
    }

    /// Brings both entries of a rename into the upper tree.
    fn prepare_rename(&mut self, from: &mut Path, to: &mut Path, flags: u64) -> Outcome<()> {
        self.copy_up(from, Contents::Keep)?;

        // The data directory has no lower tree.
        for (source, target) in [(&*from, &*to), (&*to, &*from)] {
            let is_moved = source.absolute == from.absolute || flags & RENAME_EXCHANGE != 0;
            let enters_data = target.entry.area == Area::Data && source.entry.area != Area::Data;
            if is_moved && enters_data && source.entry.kind() == S_IFDIR {
                self.copy_up_tree(&source.absolute)?;
            }
        }

        // A file that is simply replaced needs no copy.
        let is_replaced = flags == 0 && to.entry.kind() == S_IFREG && from.entry.kind() != S_IFDIR;
        if to.entry.stat.is_none() || is_replaced && !self.is_open_lower_file(to) {
            return self.prepare_location(to);
        }
        self.copy_up(to, Contents::Keep)?;
        if flags == 0 && from.entry.kind() == S_IFDIR {
            self.detach_if_empty(&to.entry)?;
        }
        Ok(())
    }

    fn record_rename(
        &mut self,
        from: &Path,
        to: &Path,
        replaced: Option<Stat>,
        exchanges: bool,
    ) -> Outcome {
        self.publish_rename(from, to, replaced);
        let moved = Moved::of(from, to);
        self.kernel.publish_change(&to.absolute, to.entry.area, moved.inode.unwrap_or(0));

        if exchanges {
            self.publish_rename(to, from, None);
            let other = Moved::of(to, from);
            self.kernel.publish_change(&from.absolute, from.entry.area, other.inode.unwrap_or(0));

            // No path can be resolved to one with a zero byte.
            self.move_open_paths(&to.absolute, b"\0", other);
            self.move_open_paths(&from.absolute, &to.absolute, moved);
            self.move_open_paths(b"\0", &from.absolute, Moved::default());
        } else {
            self.move_open_paths(&from.absolute, &to.absolute, moved);
        }

        if parent_of(&from.absolute) != parent_of(&to.absolute) {
            self.touch_parent(&from.absolute)?;
        }
        self.kernel.record_view_rename(&from.absolute, &to.absolute, exchanges);
        let event = || DiskEvent::Rename { from: from.in_data(), to: to.in_data(), exchanges };
        self.record_name_change(to, (Operation::Rename, "renaming a file to"), event)
    }

    /// Updates the open files and the working directories at or below a path that has moved.
    fn move_open_paths(&mut self, from: &[u8], to: &[u8], moved: Moved) {
        for file in self.kernel.files.open.values_mut() {
            let Object::Real(real) = &mut file.object else { continue };
            let Some(rest) = below(&real.path, from) else { continue };

            // A deleted file that is still open keeps its name in inotify events.
            let is_other_file = moved.inode.is_some_and(|inode| inode != real.inode);
            if rest.is_empty() && real.area.is_private() && is_other_file
                || to == REMOVED_DIR && !real.is_directory
            {
                continue;
            }
            real.path = [to, rest].concat();
            real.area = moved.area.unwrap_or(real.area);
        }
        for process in self.kernel.processes.values_mut() {
            if let Some(rest) = below(&process.cwd, from) {
                process.cwd = [to, rest].concat();
            }
        }
    }
}

/// An entry that has been renamed.
#[derive(Clone, Copy, Default)]
struct Moved {
    /// Its real inode number.
    inode: Option<u64>,
    /// Its new area, if it has entered or left the data directory.
    area: Option<Area>,
}

impl Moved {
    fn of(from: &Path, to: &Path) -> Self {
        let area = match (from.entry.area, to.entry.area) {
            (Area::Data, Area::Data) => None,
            (Area::Data, _) => Some(Area::Upper),
            (_, Area::Data) => Some(Area::Data),
            _ => None,
        };
        Self { inode: from.entry.stat.map(|stat| stat.inode), area }
    }
}
