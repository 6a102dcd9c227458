//! Prepares the upper tree for a change, and records the removal of lower entries.

use alloc::sync::Arc;
use alloc::vec::Vec;

use super::{Area, Entry, LOWER_LINK, WHITEOUTS_DIR, child};
use crate::abi::{
    AT_FDCWD, AT_REMOVEDIR, EACCES, EEXIST, EIO, ENOENT, EROFS, O_CREAT, O_DIRECTORY, O_EXCL,
    O_TRUNC, O_WRONLY, S_IFDIR, S_IFLNK, S_IFMT, S_IFREG, SEEK_CUR, W_OK,
};
use crate::calls::{Caller, Outcome, Stop, fail, require};
use crate::descriptors::{FileId, Object};
use crate::disk::paths::{Path, parent_of};
use crate::disk::status::{entry_name, lower_inode_number};
use crate::disk::{Inode, MODELED_FLAGS};
use crate::memory::c_string;
use crate::{Arg, Call, Stat};

const PERMISSION_BITS: u32 = 0o7777;
const OWNER_ALL: u32 = 0o700;
const OWNER_WRITE: u32 = 0o200;
const OTHERS_WRITE: u32 = 0o022;

/// Whether the copy of a regular file needs its contents.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Contents {
    Keep,
    Discard,
}

impl Caller<'_> {
    /// Makes `path` name a location at which the real kernel may create or replace its entry.
    pub(in crate::disk) fn prepare_location(&mut self, path: &mut Path) -> Outcome<()> {
        require(!self.kernel.is_read_only(&path.absolute), EROFS)?;
        match path.entry.area {
            Area::System => return fail(EACCES),
            Area::Data => return Ok(()),
            Area::Lower if !self.kernel.config.is_copy_on_write => {
                let real = self.kernel.lower_path(&path.absolute);
                path.entry = Arc::new(Entry::missing(Area::Lower, real));
                return Ok(());
            }
            _ => {}
        }

        self.copy_up_to(parent_of(&path.absolute), Contents::Keep)?;
        if path.entry.area == Area::Lower {
            let real = self.kernel.upper_path(&path.absolute);
            path.entry = Arc::new(Entry::missing(Area::Upper, real));
        }
        Ok(())
    }

    /// Makes `path` name a file that the real kernel may change.
    pub(in crate::disk) fn copy_up(&mut self, path: &mut Path, contents: Contents) -> Outcome<()> {
        require(path.entry.area != Area::System, EACCES)?;
        require(path.entry.stat.is_some(), ENOENT)?;
        require(!self.kernel.is_read_only(&path.absolute), EROFS)?;
        if path.entry.area == Area::Lower && self.kernel.config.is_copy_on_write {
            if contents == Contents::Keep {
                self.report_file_read(path, false);
            }
            path.entry = self.copy_up_to(&path.absolute, contents)?;
        }
        Ok(())
    }

    /// Copies up an open file. Returns whether the real kernel may now change it.
    pub(in crate::disk) fn copy_up_open_file(&mut self, fd: u64) -> Outcome<bool> {
        let file = self.real_file(fd)?;
        let (area, number, path) = (file.area, file.inode, file.path.clone());
        if area != Area::Lower || !self.kernel.config.is_copy_on_write {
            return Ok(area != Area::System);
        }

        // Another machine may have removed or replaced the file.
        let stat = self.find(&path).ok().and_then(|entry| entry.stat);
        if stat.is_some_and(|stat| lower_inode_number(&stat) == number) {
            self.copy_up_to(&path, Contents::Keep)?;
        }
        Ok(self.real_file(fd)?.area.is_private())
    }

    /// Copies up a file that is about to get a shared mapping, which must show later changes to it.
    /// Runtimes map their own files in this way, so large and installed ones are left out.
    pub(crate) fn copy_up_for_mapping(&mut self, fd: u64) -> Outcome<()> {
        const BYTES_MAX: u64 = 32 << 20;
        const INSTALLED_DIRS: [&[u8]; 4] = [b"/etc/", b"/lib", b"/opt/", b"/usr/"];

        let Ok(file) = self.real_file(fd) else { return Ok(()) };
        if file.area != Area::Lower || INSTALLED_DIRS.iter().any(|dir| file.path.starts_with(dir)) {
            return Ok(());
        }
        let real = file.fd;
        let stat = self.stat_real_fd(real)?;
        if stat.mode & S_IFMT == S_IFREG && stat.allocated <= BYTES_MAX {
            self.copy_up_open_file(fd)?;
        }
        Ok(())
    }

    /// Copies up all entries below a directory, which then no longer needs the lower tree.
    pub(in crate::disk) fn copy_up_tree(&mut self, top: &[u8]) -> Outcome<()> {
        let mut pending = Vec::from([top.to_vec()]);
        while let Some(path) = pending.pop() {
            let entry = self.copy_up_to(&path, Contents::Keep)?;
            if entry.kind() != S_IFDIR {
                continue;
            }
            for name in self.list_names(&entry)? {
                let inner = child(&path, &name);
                self.copy_up_to(&inner, Contents::Keep)?;
                pending.push(inner);
            }
            self.detach_from_lower(&entry)?;
        }
        Ok(())
    }

    /// Copies up the entry at a path without symbolic links, after the directories above it.
    fn copy_up_to(&mut self, path: &[u8], contents: Contents) -> Outcome<Arc<Entry>> {
        let mut entry = self.find(path)?;
        if entry.area != Area::Lower {
            return Ok(entry);
        }

        let mut parent: Option<Arc<Entry>> = None;
        for end in (0..=path.len()).filter(|at| path.get(*at).is_none_or(|byte| *byte == b'/')) {
            entry = self.find(&path[..end])?;
            if entry.area == Area::Lower {
                entry = self.copy_entry(parent.as_deref(), &path[..end], &entry, contents)?;
            }
            parent = Some(Arc::clone(&entry));
        }
        assert!(entry.area.is_private(), "a copy hides its original");
        Ok(entry)
    }

    /// Copies one lower entry into its upper directory. Only the root has no parent.
    fn copy_entry(
        &mut self,
        parent: Option<&Entry>,
        path: &[u8],
        lower: &Entry,
        contents: Contents,
    ) -> Outcome<Arc<Entry>> {
        let stat = lower.stat.ok_or(ENOENT)?;
        let upper = self.kernel.upper_path(path);
        let copied_bytes = if contents == Contents::Keep { stat.allocated } else { 0 };
        self.charge_quota(copied_bytes, 1)?;

        match parent {
            Some(parent) => {
                self.while_writable(parent, &mut |it| it.create_copy(lower, &upper, contents))?;
            }
            None => {
                self.create_temp_dir()?;
                self.create_copy(lower, &upper, contents)?;
            }
        }
        if matches!(lower.kind(), S_IFDIR | S_IFLNK) {
            self.kernel.disk.view.cache.remove(path);
        }

        // The copy is the same file to a program, also through descriptors that are already open.
        let copy = self.find(path)?;
        let copy_stat = copy.stat.ok_or(EIO)?;
        let number = lower_inode_number(&stat);
        let modified = self.kernel.installed_time(path, stat.modified);
        self.kernel.disk.inodes.insert(copy_stat.inode, Inode::new(number, modified));
        self.kernel.replace_inode_key(stat.key(), copy_stat.key());
        self.kernel.publish_change(path, copy.area, copy_stat.inode);
        self.redirect_open_files(number, &copy)?;
        Ok(copy)
    }

    fn create_copy(&mut self, lower: &Entry, upper: &[u8], contents: Contents) -> Outcome {
        let stat = lower.stat.ok_or(ENOENT)?;
        let mut mode = stat.mode & PERMISSION_BITS;

        // The user owns the copy, which must not allow more than the original does.
        if !self.is_writable(lower) {
            mode &= !OWNER_WRITE;
        } else if mode & OTHERS_WRITE != 0 {
            mode |= OWNER_WRITE;
        }

        match stat.mode & S_IFMT {
            S_IFLNK => return self.create_real_link(&lower.target, upper),
            S_IFREG => self.copy_contents(&lower.real, upper, &stat, contents)?,
            S_IFDIR => {
                self.create_own_directory(upper)?;
                let target = child(lower.lower.as_deref().unwrap_or_default(), b"");
                self.create_real_link(&target, &child(upper, LOWER_LINK.as_bytes()))?
            }
            kind => self.call_at(Call::Mknodat, upper, [kind.into(), stat.represented_device])?,
        };
        self.call_at(Call::Fchmodat, upper, [mode.into(), 0])
    }

    fn copy_contents(
        &mut self,
        from: &[u8],
        to: &[u8],
        stat: &Stat,
        contents: Contents,
    ) -> Outcome {
        let target = self.call_at(Call::Openat, to, [O_CREAT | O_EXCL | O_WRONLY, 0o600])?;
        let mut result = Ok(0);
        if contents == Contents::Keep && stat.size > 0 {
            result = self.call_at(Call::Openat, from, [0, 0]).and_then(|source| {
                let copied = self.copy_extents(source, target, stat.size);
                self.forward(Call::Close, [source]).and(copied)
            });
        }
        self.forward(Call::Close, [target])?;

        // A partial copy would hide the original.
        if result.is_err() {
            self.call_at(Call::Unlinkat, to, [0, 0])?;
        }
        result
    }

    /// Copies the data of a file, and leaves its holes.
    fn copy_extents(&mut self, source: u64, target: u64, size: u64) -> Outcome {
        const SEEK_DATA: u64 = 3;
        const SEEK_HOLE: u64 = 4;

        let mut offset = 0;
        while offset < size
            && let Ok(start) = self.forward(Call::Lseek, [source, offset, SEEK_DATA])
        {
            let end = self.forward(Call::Lseek, [source, start, SEEK_HOLE])?;
            self.forward(Call::Lseek, [source, start, 0])?;
            self.forward(Call::Lseek, [target, start, 0])?;
            let count = self.forward(Call::Sendfile, [target, source, 0, end - start])?;
            require(count > 0, EIO)?;
            offset = start + count;
        }
        self.forward(Call::Ftruncate, [target, size])
    }

    /// Returns the open lower files with an inode number.
    pub(in crate::disk) fn open_lower_files(&self, number: u64) -> Vec<FileId> {
        let files = self.kernel.files.open.iter().filter(|(_, file)| {
            matches!(&file.object, Object::Real(it) if it.area == Area::Lower && it.inode == number)
        });
        files.map(|(id, _)| *id).collect()
    }

    /// Makes the open lower files with an inode number refer to their copy.
    pub(super) fn redirect_open_files(&mut self, number: u64, copy: &Entry) -> Outcome<()> {
        for id in self.open_lower_files(number) {
            let flags = self.kernel.file(id).flags & !(O_CREAT | O_EXCL | O_TRUNC | MODELED_FLAGS);
            let new = self.call_at(Call::Openat, &copy.real, [flags, 0])?;

            let Object::Real(file) = &mut self.kernel.file(id).object else { continue };
            let old = core::mem::replace(&mut file.fd, new);
            file.area = copy.area;
            file.inode = copy.stat.map_or(0, |stat| stat.inode);

            // The model keeps the position in a directory.
            if copy.kind() == S_IFREG
                && let Ok(offset) = self.forward(Call::Lseek, [old, 0, SEEK_CUR])
            {
                self.forward(Call::Lseek, [new, offset, 0])?;
            }
            self.forward(Call::Close, [old])?;
        }
        Ok(())
    }

    /// Hides the lower entry at a path whose upper entry has just been removed or moved.
    pub(in crate::disk) fn add_whiteout(&mut self, path: &[u8]) -> Outcome<()> {
        let parent = self.find(parent_of(path))?;
        let Some(lower_dir) = parent.lower.as_ref().filter(|_| parent.area == Area::Merged) else {
            return Ok(());
        };
        let name = &path[parent_of(path).len() + 1..];
        if self.look_up_lower(child(lower_dir, name))?.is_none() {
            return Ok(());
        }

        let whiteouts = child(&parent.real, WHITEOUTS_DIR.as_bytes());
        if self.stat_location(&whiteouts)?.is_none() {
            self.while_writable(&parent, &mut |it| it.create_own_directory(&whiteouts))?;
        }
        let mode = u64::from(S_IFREG) | 0o600;
        allow_existing(self.call_at(Call::Mknodat, &child(&whiteouts, name), [mode, 0]))
    }

    /// Turns a merged directory into a plain one if it looks empty. The real kernel can then remove
    /// or replace it, and otherwise finds that it is not empty.
    pub(in crate::disk) fn detach_if_empty(&mut self, directory: &Entry) -> Outcome<()> {
        if directory.area == Area::Merged && self.list_names(directory)?.is_empty() {
            self.detach_from_lower(directory)?;
        }
        Ok(())
    }

    fn detach_from_lower(&mut self, directory: &Entry) -> Outcome {
        if directory.area != Area::Merged {
            return Ok(0);
        }
        self.kernel.disk.view.clear_cache();

        let whiteouts = child(&directory.real, WHITEOUTS_DIR.as_bytes());
        self.while_writable(directory, &mut |caller| {
            if let Ok(entries) = caller.list_location(&whiteouts) {
                for entry in entries.iter().filter(|it| !matches!(entry_name(it), b"." | b"..")) {
                    caller.call_at(
                        Call::Unlinkat,
                        &child(&whiteouts, entry_name(entry)),
                        [0, 0],
                    )?;
                }
                caller.call_at(Call::Unlinkat, &whiteouts, [AT_REMOVEDIR, 0])?;
            }
            caller.call_at(Call::Unlinkat, &child(&directory.real, LOWER_LINK.as_bytes()), [0, 0])
        })
    }

    /// Returns whether the permissions of an entry allow writing. A read-only mount does not count.
    pub(in crate::disk) fn is_writable(&mut self, entry: &Entry) -> bool {
        self.call_at(Call::Faccessat, &entry.real, [W_OK, 0]) != Err(Stop::Error(EACCES))
    }

    /// Changes an upper directory for the view's own purposes, whatever its permissions.
    fn while_writable(
        &mut self,
        directory: &Entry,
        change: &mut dyn FnMut(&mut Self) -> Outcome,
    ) -> Outcome {
        let mode = directory.stat.ok_or(ENOENT)?.mode & PERMISSION_BITS;
        if mode & OWNER_ALL == OWNER_ALL {
            return change(self);
        }
        self.call_at(Call::Fchmodat, &directory.real, [(mode | OWNER_ALL).into(), 0])?;
        let result = change(self);
        self.call_at(Call::Fchmodat, &directory.real, [mode.into(), 0]).and(result)
    }

    /// Creates a directory whose permissions do not depend on the program's `umask`.
    fn create_own_directory(&mut self, real: &[u8]) -> Outcome {
        self.call_at(Call::Mkdirat, real, [OWNER_ALL.into(), 0])?;
        self.call_at(Call::Fchmodat, real, [OWNER_ALL.into(), 0])
    }

    pub(in crate::disk) fn create_temp_dir(&mut self) -> Outcome<()> {
        allow_existing(self.create_own_directory(&self.kernel.config.temp_dir.clone()))
    }

    pub(in crate::disk) fn create_real_link(&mut self, target: &[u8], real: &[u8]) -> Outcome {
        let [target, real] = [target, real].map(c_string);
        self.real(Call::Symlinkat, &mut [Arg::In(&target), Arg::Value(AT_FDCWD), Arg::In(&real)])
    }

    /// Returns the entries of the real directory at a path.
    pub(in crate::disk) fn list_location(&mut self, real: &[u8]) -> Outcome<Vec<Vec<u8>>> {
        let directory = self.call_at(Call::Openat, real, [O_DIRECTORY, 0])?;
        let entries = self.list_directory(directory);
        self.forward(Call::Close, [directory]).and(entries)
    }
}

fn allow_existing(result: Outcome) -> Outcome<()> {
    match result {
        Ok(_) | Err(Stop::Error(EEXIST)) => Ok(()),
        Err(stop) => Err(stop),
    }
}
