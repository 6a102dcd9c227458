//! The calls that open a path.

use alloc::vec::Vec;

use super::inotify::IN_OPEN;
use super::paths::{LastLink, Path};
use super::status::lower_inode_number;
use super::view::{Area, Contents};
use super::{MODELED_FLAGS, RealFile};
use crate::abi::{
    AT_FDCWD, EACCES, EEXIST, EISDIR, ENOENT, EOPNOTSUPP, O_ACCMODE, O_CLOEXEC, O_CREAT,
    O_DIRECTORY, O_EXCL, O_NOFOLLOW, O_NONBLOCK, O_PATH, O_TMPFILE, O_TRUNC, O_WRONLY, S_IFCHR,
    S_IFDIR, S_IFIFO, S_IFLNK, S_IFMT, S_IFREG,
};
use crate::calls::{Caller, Outcome, fail, require};
use crate::descriptors::Object;
use crate::{Args, Call, DiskEvent};

const fn is_exclusive(flags: u64) -> bool {
    flags & (O_CREAT | O_EXCL) == O_CREAT | O_EXCL
}

/// Linux also truncates a file that is opened only for reading.
const fn may_write(flags: u64) -> bool {
    flags & (O_ACCMODE | O_TRUNC) != 0
}

impl Caller<'_> {
    pub(crate) fn openat(&mut self, [dir, path, mut flags, mode, ..]: Args) -> Outcome {
        // Only the opening of a named pipe waits.
        if self.thread().attempt.is_retry {
            return self.await_fifo_peer();
        }
        if flags & O_PATH != 0 {
            flags &= O_PATH | O_CLOEXEC | O_DIRECTORY | O_NOFOLLOW;
        }

        let name = self.load_string(path)?;
        let creates_directory = flags & O_CREAT != 0 && name.ends_with(b"/");
        let last = match flags & O_NOFOLLOW {
            _ if creates_directory || is_exclusive(flags) => LastLink::Keep,
            0 if flags & O_CREAT != 0 => LastLink::FollowToCreate,
            0 => LastLink::Follow,
            _ => LastLink::Stop,
        };
        let path = self.resolve(dir, &name, last)?;
        require(!creates_directory, EISDIR)?;

        if path.entry.area == Area::System
            && let Some(fd) = self.open_system_file(&path, flags)?
        {
            return Ok(fd);
        }
        if may_write(flags) || flags & O_CREAT != 0 || self.may_race_to_read(&path) {
            self.delay_before_change(&path, Call::Openat)?;
        }
        self.open_path(path, flags, mode)
    }

    /// Returns whether a test's other threads could notice that this one is slow to read a file.
    /// Libraries are left out, because loading them would take most of the delays.
    fn may_race_to_read(&self, path: &Path) -> bool {
        const LIBRARY_DIRS: [&[u8]; 6] =
            [b"etc", b"lib", b"lib64", b"node_modules", b"site-packages", b"usr"];

        let mut names = path.absolute.split(|byte| *byte == b'/');
        self.kernel.delays.is_some()
            && path.entry.kind() == S_IFREG
            && !names.any(|name| LIBRARY_DIRS.contains(&name))
            && self.kernel.threads.iter().any(|(id, it)| it.process == self.pid && *id != self.tid)
    }

    pub(crate) fn open_path(&mut self, mut path: Path, flags: u64, mode: u64) -> Outcome {
        // Programs fall back to a file with a name, whose changes can be followed.
        require(flags & O_TMPFILE == 0, EOPNOTSUPP)?;
        self.free_descriptor(0)?;

        let is_new = flags & O_CREAT != 0 && path.entry.stat.is_none();
        let mut real_flags = flags & !(MODELED_FLAGS | O_CREAT | O_EXCL);
        match path.entry.stat {
            _ if path.entry.area == Area::System => self.check_device(&path, flags)?,
            None if is_new => {
                self.require_space(path.entry.area)?;
                self.prepare_new_entry(&mut path)?;
                self.prepare_view_change(&path.absolute, &path.entry)?;
                real_flags |= O_CREAT;
            }
            None => return fail(ENOENT),
            Some(_) if is_exclusive(flags) => return fail(EEXIST),
            Some(_) if flags & O_CREAT != 0 && path.entry.kind() == S_IFDIR => return fail(EISDIR),
            Some(stat) if stat.mode & S_IFMT == S_IFIFO && flags & (O_PATH | O_DIRECTORY) == 0 => {
                let seen = self.stat_path(&path)?;
                return self.open_fifo(stat.key(), seen, flags);
            }
            Some(_) if may_write(flags) => {
                if flags & O_TRUNC != 0 && path.entry.kind() == S_IFREG {
                    self.prepare_view_change(&path.absolute, &path.entry)?;
                }
                self.prepare_for_writing(&mut path, flags)?;
            }
            Some(_) => {}
        }

        let area = path.entry.area;
        let truncates = flags & O_TRUNC != 0 && path.entry.kind() == S_IFREG;
        self.prepare_change(area, is_new || truncates)?;
        let real = self.call_on_path(Call::Openat, &path, [real_flags, mode])?;
        if is_new && area != Area::System {
            self.record_creation(&path, Vec::new())?;
        }
        if flags & (O_ACCMODE | O_DIRECTORY) == 0 {
            self.report_file_read(&path, false);
        } else if !truncates {
            self.report_initial_file(&path, false);
        }

        let inode = match path.entry.stat {
            Some(stat) if area.is_private() => stat.inode,
            None if area.is_private() => self.stat_real_fd(real)?.inode,
            stat => stat.as_ref().map_or(0, lower_inode_number),
        };
        let fd = self.install_real(real, &path, flags, inode)?;
        self.publish_for_descriptor(fd, IN_OPEN);
        self.kernel.report_view_open(&path);
        if truncates {
            self.record_resize(fd, 0)?;
        }
        self.is_free = self.kernel.is_free(area);
        Ok(fd)
    }

    /// Of the real system files, only character devices such as `/dev/null` may be written.
    fn check_device(&mut self, path: &Path, flags: u64) -> Outcome<()> {
        if !may_write(flags) && flags & O_CREAT == 0 {
            return Ok(());
        }
        match self.stat_real(AT_FDCWD, &path.real(), 0) {
            Ok(_) if is_exclusive(flags) => fail(EEXIST),
            Ok(stat) => require(matches!(stat.mode & S_IFMT, S_IFCHR | S_IFDIR), EACCES),
            Err(_) if flags & O_CREAT != 0 => fail(EACCES),
            Err(error) => Err(error),
        }
    }

    fn prepare_for_writing(&mut self, path: &mut Path, flags: u64) -> Outcome<()> {
        match path.entry.kind() {
            _ if path.entry.area != Area::Lower => Ok(()),
            // The real kernel refuses these, or they have no contents.
            S_IFDIR | S_IFLNK | S_IFCHR => Ok(()),
            _ if flags & O_DIRECTORY != 0 => Ok(()),
            S_IFREG => {
                require(self.is_writable(&path.entry), EACCES)?;
                let contents =
                    if flags & O_TRUNC == 0 { Contents::Keep } else { Contents::Discard };
                self.copy_up(path, contents)
            }
            _ => fail(EACCES),
        }
    }

    pub(super) fn install_real(&mut self, fd: u64, path: &Path, flags: u64, inode: u64) -> Outcome {
        let area = path.entry.area;
        let is_observed = self.kernel.config.reports_effects && self.kernel.reports_changes(area);
        let real = RealFile {
            fd,
            path: path.absolute.clone(),
            area,
            is_directory: area == Area::System || path.entry.kind() == S_IFDIR,
            inode,
            listing: None,
            flock: 0,
            has_sync_error: false,
            unread_path: is_observed.then(|| path.in_data()),
        };
        let file = self.kernel.create_file(Object::Real(real), flags);
        self.kernel.report_disk(area, || DiskEvent::Open { path: path.in_data(), file });
        self.install(file, flags)
    }

    pub(crate) fn truncate(&mut self, [path, length, ..]: Args) -> Outcome {
        let path = self.load_path(AT_FDCWD, path, LastLink::Follow)?;
        self.delay_before_change(&path, Call::Truncate)?;
        let fd = self.open_path(path, O_WRONLY | O_NONBLOCK, 0)?;
        let result = self.ftruncate([fd, length, 0, 0, 0, 0]);
        self.remove_descriptor(fd as u32).and(result)
    }
}
