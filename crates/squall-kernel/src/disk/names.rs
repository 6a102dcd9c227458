//! The calls that open a path or change a directory.

use alloc::vec::Vec;

use super::inotify::IN_OPEN;
use super::paths::{Area, Path, below};
use super::{MODELED_FLAGS, Operation, RealFile};
use crate::abi::{
    AT_FDCWD, AT_SYMLINK_NOFOLLOW, ENOENT, EOPNOTSUPP, EXDEV, O_ACCMODE, O_CREAT, O_DIRECTORY,
    O_EXCL, O_NONBLOCK, O_PATH, O_TMPFILE, O_TRUNC, O_WRONLY, S_IFIFO, S_IFMT, S_IFREG, S_IFSOCK,
};
use crate::calls::{Caller, Outcome, require};
use crate::descriptors::Object;
use crate::memory::c_string;
use crate::{Arg, Args, Call, DiskEvent};

const RENAME_EXCHANGE: u64 = 2;

impl Caller<'_> {
    pub(crate) fn openat(&mut self, [dir, path, flags, mode, ..]: Args) -> Outcome {
        // Only the opening of a named pipe waits.
        if self.thread().attempt.is_retry {
            return self.await_fifo_peer();
        }
        let path = self.load_path(dir, path)?;
        match self.open_system_file(&path, flags)? {
            Some(fd) => Ok(fd),
            None => self.open_path(&path, flags, mode),
        }
    }

    pub(crate) fn open_path(&mut self, path: &Path, flags: u64, mode: u64) -> Outcome {
        // Programs fall back to a file with a name, whose changes can be followed.
        require(flags & O_TMPFILE == 0, EOPNOTSUPP)?;
        self.free_descriptor(0)?;
        let is_private = path.area != Area::Installed;
        // Runtimes read thousands of installed files, which need no closer look.
        let is_inspected =
            is_private || flags & O_CREAT != 0 || self.kernel.disk.has_installed_fifos;
        let existing = is_inspected.then(|| self.stat_real(path.dir, &path.real, 0).ok()).flatten();
        if let Some(stat) = existing.filter(|stat| stat.mode & S_IFMT == S_IFIFO)
            && flags & (O_PATH | O_DIRECTORY) == 0
            && flags & (O_CREAT | O_EXCL) != O_CREAT | O_EXCL
        {
            let seen = self.stat_path(path, 0)?;
            return self.open_fifo(stat.key(), seen, flags);
        }
        let is_new = flags & O_CREAT != 0 && existing.is_none();
        let truncates = !is_new && flags & O_TRUNC != 0 && flags & O_ACCMODE != 0;
        if is_new {
            self.require_space(path.area)?;
        }
        self.save_checkpoint(path.area, is_new || truncates);
        let real = self.call_on_path(Call::Openat, path, [flags & !MODELED_FLAGS, mode])?;
        if is_new {
            self.record_creation(path, Vec::new())?;
        }
        if flags & O_ACCMODE != 0
            && !is_private
            && self.stat_real_fd(real)?.mode & S_IFMT == S_IFREG
        {
            self.record_installed_change(path);
        }
        if flags & (O_ACCMODE | O_DIRECTORY) == 0 {
            self.report_file_read(path, false);
        }
        let inode = if is_private { self.stat_real_fd(real)?.inode } else { 0 };
        let fd = self.install_real(real, path, flags, inode)?;
        self.publish_for_descriptor(fd, IN_OPEN);
        if truncates {
            self.record_resize(fd, 0)?;
        }
        Ok(fd)
    }

    pub(super) fn install_real(&mut self, fd: u64, path: &Path, flags: u64, inode: u64) -> Outcome {
        let real = RealFile {
            fd,
            path: path.absolute.clone(),
            area: path.area,
            inode,
            listing: None,
            flock: 0,
            has_sync_error: false,
        };
        let file = self.kernel.create_file(Object::Real(real), flags);
        self.kernel.report_disk(path.area, || DiskEvent::Open { path: path.in_data(), file });
        self.install(file, flags)
    }

    fn record_installed_change(&mut self, path: &Path) {
        if path.area == Area::Installed {
            self.kernel.disk.changed_installed_file.get_or_insert_with(|| path.absolute.clone());
        }
    }

    fn record_creation(&mut self, path: &Path, target: Vec<u8>) -> Outcome {
        self.publish_creation(path);
        self.record_installed_change(path);
        if path.area == Area::Installed {
            return Ok(0);
        }
        let stat = self.stat_real(path.dir, &path.real, AT_SYMLINK_NOFOLLOW)?;
        // The real kernel may have reused the number of a deleted file.
        self.kernel.disk.inodes.remove(&stat.inode);
        let inode = self.kernel.disk.inode(stat.inode).number;
        let event = || DiskEvent::Create { path: path.in_data(), mode: stat.mode, target };
        self.record_name_change(path, (Operation::Name, "creating"), event)?;
        self.kernel.report_disk(path.area, || DiskEvent::Number { path: path.in_data(), inode });
        self.kernel.touch(stat.inode);
        Ok(0)
    }

    fn record_name_change(
        &mut self,
        path: &Path,
        (kind, verb): (Operation, &str),
        event: impl FnOnce() -> DiskEvent,
    ) -> Outcome {
        self.record_installed_change(path);
        let end = path.absolute.iter().rposition(|byte| *byte == b'/').unwrap_or(0);
        if let Some((Area::Data | Area::Temp, parent)) = self.translate(&path.absolute[..end]) {
            let inode = self.stat_real(AT_FDCWD, &c_string(&parent), 0)?.inode;
            // The data directory is the only entry that no call has created.
            if &path.absolute[..end] == crate::DATA_DIR.as_bytes() {
                let inode = self.kernel.disk.inode(inode).number;
                self.kernel.report_data(DiskEvent::Number { path: Vec::new(), inode });
            }
            self.kernel.touch(inode);
        }
        self.kernel.report_disk(path.area, event);
        self.count_operation(kind, verb, &path.absolute);
        Ok(0)
    }

    /// Makes a real call that changes a directory.
    fn change_name<const N: usize>(&mut self, call: Call, path: &Path, rest: [u64; N]) -> Outcome {
        self.save_checkpoint(path.area, true);
        self.call_on_path(call, path, rest)
    }

    pub(crate) fn mkdirat(&mut self, [dir, path, mode, ..]: Args) -> Outcome {
        let path = self.load_path(dir, path)?;
        require(path.absolute != crate::SDK_DIR.as_bytes(), crate::abi::EEXIST)?;
        self.change_name(Call::Mkdirat, &path, [mode])?;
        self.record_creation(&path, Vec::new())
    }

    pub(crate) fn mknodat(&mut self, [dir, path, mode, ..]: Args) -> Outcome {
        let path = self.load_path(dir, path)?;
        self.make_node(&path, mode as u32)
    }

    pub(crate) fn make_node(&mut self, path: &Path, mode: u32) -> Outcome {
        if mode & S_IFMT == S_IFSOCK && path.area == Area::Installed {
            let path = self.privatize_socket(path)?;
            require(path.area == Area::Temp, EOPNOTSUPP)?;
            return self.make_node(&path, mode);
        }
        self.kernel.disk.has_installed_fifos |=
            mode & S_IFMT == S_IFIFO && path.area == Area::Installed;
        self.change_name(Call::Mknodat, path, [mode.into(), 0])?;
        self.record_creation(path, Vec::new())
    }

    pub(crate) fn symlinkat(&mut self, [target, dir, path, ..]: Args) -> Outcome {
        let (target, path) = (self.load_string(target)?, self.load_path(dir, path)?);
        let target = self.translate(&target).map_or(target, |(_, real)| real);
        self.save_checkpoint(path.area, true);
        let args = [Arg::In(&c_string(&target)), Arg::Value(path.dir), Arg::In(&path.real)];
        self.real(Call::Symlinkat, &mut { args })?;
        self.record_creation(&path, target)
    }

    pub(crate) fn unlinkat(&mut self, [dir, path, flags, ..]: Args) -> Outcome {
        let path = self.load_path(dir, path)?;
        require(!self.is_foreign_socket(&path), ENOENT)?;
        let removed = self.stat_if_watching(&path);
        self.change_name(Call::Unlinkat, &path, [flags])?;
        if let Some(removed) = removed {
            self.publish_removal(&path, &removed);
        }
        let event = || DiskEvent::Remove { path: path.in_data() };
        self.record_name_change(&path, (Operation::Name, "removing"), event)
    }

    /// Makes a real call on two paths. The data directory is a file system of its own.
    fn call_on_paths(&mut self, call: Call, args: Args) -> Outcome<[Path; 2]> {
        let [from, to] = [self.load_path(args[0], args[1])?, self.load_path(args[2], args[3])?];
        let is_same_disk = (from.area == Area::Data) == (to.area == Area::Data);
        require(is_same_disk || !self.kernel.config.reports_disk, EXDEV)?;
        self.save_checkpoint(to.area, true);
        let [a, b] = [&from, &to].map(|path| (Arg::Value(path.dir), Arg::In(&path.real)));
        self.real(call, &mut [a.0, a.1, b.0, b.1, Arg::Value(args[4])])?;
        Ok([from, to])
    }

    pub(crate) fn linkat(&mut self, args: Args) -> Outcome {
        let [from, to] = self.call_on_paths(Call::Linkat, args)?;
        self.publish_creation(&to);
        let event = || DiskEvent::Link { from: from.in_data(), to: to.in_data() };
        self.record_name_change(&to, (Operation::Name, "linking"), event)
    }

    pub(crate) fn renameat2(&mut self, args: Args) -> Outcome {
        let exchanges = args[4] & RENAME_EXCHANGE != 0;
        let target = self.load_path(args[2], args[3])?;
        let replaced = self.stat_if_watching(&target).filter(|_| !exchanges);
        let source = self.load_path(args[0], args[1])?;
        let moved = self.stat_if_watching(&source).map(|stat| stat.inode);
        let [from, to] = self.call_on_paths(Call::Renameat2, args)?;
        self.publish_rename(&from, &to, replaced);
        if exchanges {
            self.publish_rename(&to, &from, None);
        }
        let files = self.kernel.files.open.values_mut().filter_map(|file| match &mut file.object {
            // A deleted file that is still open keeps its name in inotify events.
            Object::Real(real)
                if real.is_private()
                    && real.path == from.absolute
                    && moved.is_some_and(|inode| inode != real.inode) =>
            {
                None
            }
            Object::Real(real) => Some(&mut real.path),
            _ => None,
        });
        for path in files.chain(self.kernel.processes.values_mut().map(|it| &mut it.cwd)) {
            if let Some(rest) = below(path, &from.absolute) {
                *path = [&to.absolute, rest].concat();
            } else if let Some(rest) = below(path, &to.absolute).filter(|_| exchanges) {
                *path = [&from.absolute, rest].concat();
            }
        }
        let event = || DiskEvent::Rename { from: from.in_data(), to: to.in_data(), exchanges };
        self.record_name_change(&to, (Operation::Rename, "renaming a file to"), event)
    }

    pub(crate) fn truncate(&mut self, [path, length, ..]: Args) -> Outcome {
        let path = self.load_path(AT_FDCWD, path)?;
        let fd = self.open_path(&path, O_WRONLY | O_NONBLOCK, 0)?;
        let result = self.ftruncate([fd, length, 0, 0, 0, 0]);
        self.remove_descriptor(fd as u32).and(result)
    }
}
