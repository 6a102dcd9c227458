//! The calls that read or set the attributes of files.

use alloc::vec;
use alloc::vec::Vec;

use super::Inode;
use super::inotify::IN_ATTRIB;
use super::paths::{LastLink, Path};
use super::view::{Area, Contents};
use crate::abi::{
    AT_EMPTY_PATH, AT_FDCWD, EINVAL, ENOENT, EPERM, EROFS, S_IFCHR, S_IFDIR, S_IFIFO, S_IFLNK,
    S_IFMT, S_IFSOCK, SECOND,
};
use crate::calls::{Caller, Outcome, Stop, require};
use crate::descriptors::Object;
use crate::kernel::{Kernel, Random};
use crate::memory::{number, padded, words};
use crate::{Arg, Args, Call, Stat};

/// The device numbers of the view, of objects that are not files, and of a data directory that can
/// lose power.
const VIEW_DEVICE: u64 = 0xfd01;
const OBJECT_DEVICE: u64 = 0xfd02;
const DATA_DEVICE: u64 = 0xfd03;
/// The device that `/dev/urandom` stands for.
const URANDOM: u64 = 0x109;
const BLOCK_BYTES: u64 = 4_096;
/// What `statfs` reports for every file system: ext4 with 256 GiB, of which 192 GiB are free.
const FILE_SYSTEM: [u64; 10] =
    [0xef53, BLOCK_BYTES, 64 << 20, 48 << 20, 48 << 20, 1 << 24, 1 << 23, 0, 255, BLOCK_BYTES];
const UNCHANGED: u32 = u32::MAX;
const UTIME_NOW: u64 = (1 << 30) - 1;
const UTIME_OMIT: u64 = (1 << 30) - 2;
/// The offset of the name in `struct linux_dirent64`.
pub(super) const NAME_OFFSET: usize = 19;

/// Returns the name in a `struct linux_dirent64`.
pub(super) fn entry_name(entry: &[u8]) -> &[u8] {
    entry[NAME_OFFSET..].split(|byte| *byte == 0).next().unwrap_or_default()
}

pub(super) fn sort_entries(entries: &mut [Vec<u8>], key: fn(&[u8]) -> &[u8]) {
    entries.sort_by(|a, b| key(a).cmp(key(b)));
}

/// Returns the inode number that programs see for a lower file. The view is one device, so the
/// number includes a hash of the real one. It stays below 2^53, which JavaScript needs.
pub(super) fn lower_inode_number(stat: &Stat) -> u64 {
    const DEVICE_BITS: u64 = 0xffff << 36;
    const LOWER_BIT: u64 = 1 << 52;
    (stat.inode ^ Random::new(stat.device).next() & DEVICE_BITS) | LOWER_BIT
}

impl Kernel {
    /// Returns the device that programs see. Entries can be renamed and linked within one.
    pub(super) const fn device_of(&self, area: Area) -> u64 {
        match area {
            Area::System => OBJECT_DEVICE,
            // A power loss could not follow a file that came from outside.
            Area::Data if self.config.reports_disk => DATA_DEVICE,
            _ => VIEW_DEVICE,
        }
    }
}

impl Caller<'_> {
    pub(super) fn stat_real(&mut self, dir: u64, path: &[u8], flags: u64) -> Outcome<Stat> {
        let mut bytes = [0; 256];
        let args = [Arg::Value(dir), Arg::In(path), Arg::Out(&mut bytes), Arg::Value(flags)];
        self.real(Call::Statat, &mut { args })?;
        Ok(self.host.decode_stat(&bytes))
    }

    pub(crate) fn stat_real_fd(&mut self, fd: u64) -> Outcome<Stat> {
        self.stat_real(fd, b"\0", AT_EMPTY_PATH)
    }

    /// Replaces the attributes that differ between runs.
    fn scrub(&mut self, stat: Stat, path: &[u8], area: Area) -> Stat {
        let is_directory = stat.mode & S_IFMT == S_IFDIR;
        let (size, links) = if is_directory { (BLOCK_BYTES, 1) } else { (stat.size, stat.links) };
        let device = self.kernel.device_of(area);
        if !area.is_private() {
            let modified = self.kernel.installed_time(path, stat.modified);
            let inode = lower_inode_number(&stat);
            let changed = self.kernel.disk.change_times.get(&inode).copied();
            return Stat { device, inode, modified, changed, size, links, ..stat };
        }

        let Inode { number, modified, accessed, .. } = *self.kernel.inode(stat.inode, area);
        let changed = self.kernel.disk.change_times.get(&number).copied();
        Stat { device, inode: number, modified, accessed, changed, size, links, ..stat }
    }

    pub(crate) fn stat_path(&mut self, path: &Path) -> Outcome<Stat> {
        let stat = match path.entry.area {
            Area::System => match self.stat_system_file(path)? {
                Some(stat) => return Ok(stat),
                None => self.stat_real(AT_FDCWD, &path.real(), 0)?,
            },
            _ => path.entry.stat.ok_or(ENOENT)?,
        };
        require(stat.mode & S_IFMT != S_IFSOCK || path.entry.area.is_private(), ENOENT)?;
        Ok(self.scrub(stat, &path.absolute, path.entry.area))
    }

    pub(super) fn stat_fd(&mut self, fd: u64) -> Outcome<Stat> {
        let id = self.lookup(fd)?;
        let file = self.kernel.file(id);
        let (kind, represented_device) = match &file.object {
            Object::Real(real) => {
                let area = real.area;
                let path = real.path.clone();
                let real = self.real_fd(fd)?;
                return self.stat_real_fd(real).map(|stat| self.scrub(stat, &path, area));
            }
            Object::Fifo(end) => return Ok(end.stat),
            _ if file.socket.is_some() => (S_IFSOCK, 0),
            Object::Stream(_) => (S_IFIFO, 0),
            Object::Random => (S_IFCHR, URANDOM),
            Object::Log(_) => (S_IFCHR, 0),
            _ => (0, 0),
        };
        let (device, mode) = (OBJECT_DEVICE, kind | 0o666);
        Ok(Stat { device, inode: id, links: 1, mode, represented_device, ..Stat::default() })
    }

    pub(crate) fn fstat(&mut self, [fd, out, ..]: Args) -> Outcome {
        let stat = self.stat_fd(fd)?;
        self.store_stat(out, stat)
    }

    pub(crate) fn statat(&mut self, [dir, path, out, flags, ..]: Args) -> Outcome {
        let mut path = if path == 0 { Vec::new() } else { self.load_string(path)? };
        if path.is_empty() && flags & AT_EMPTY_PATH != 0 {
            if dir as i32 != AT_FDCWD as i32 {
                return self.fstat([dir, out, 0, 0, 0, 0]);
            }
            path.push(b'.');
        }
        let path = self.resolve(dir, &path, LastLink::from_flags(flags))?;
        let stat = self.stat_path(&path)?;
        self.store_stat(out, stat)
    }

    pub(crate) fn faccessat(&mut self, [dir, path, mode, ..]: Args) -> Outcome {
        let path = self.load_path(dir, path, LastLink::Follow)?;
        if path.entry.area != Area::System {
            require(path.entry.stat.is_some(), ENOENT)?;
        } else if self.stat_system_file(&path)?.is_some() {
            return Ok(0);
        }
        match self.call_on_path(Call::Faccessat, &path, [mode, 0]) {
            Err(Stop::Error(EROFS)) if self.kernel.config.is_copy_on_write => Ok(0),
            result => result,
        }
    }

    pub(crate) fn readlinkat(&mut self, [dir, path, out, room, ..]: Args) -> Outcome {
        require(room as i32 > 0, EINVAL)?;
        let name = self.load_string(path)?;
        let mut target = match self.read_system_link(&name)? {
            Some(target) => target,
            None => {
                let path = self.resolve(dir, &name, LastLink::Stop)?;
                require(self.stat_path(&path)?.mode & S_IFMT == S_IFLNK, EINVAL)?;
                path.entry.target.clone()
            }
        };
        target.truncate(room as u32 as usize);
        self.store(out, &target).map(|_| target.len() as u64)
    }

    pub(crate) fn statfs(&mut self, [path, out, ..]: Args) -> Outcome {
        let path = self.load_path(AT_FDCWD, path, LastLink::Follow)?;
        self.stat_path(&path)?;
        self.store(out, &padded(&words(&FILE_SYSTEM), 120))
    }

    pub(crate) fn fstatfs(&mut self, [fd, out, ..]: Args) -> Outcome {
        self.lookup(fd)?;
        self.store(out, &padded(&words(&FILE_SYSTEM), 120))
    }

    pub(crate) fn fchmodat(&mut self, [dir, path, mode, ..]: Args) -> Outcome {
        let mut path = self.load_path(dir, path, LastLink::Follow)?;
        self.copy_up(&mut path, Contents::Keep)?;
        self.call_on_path(Call::Fchmodat, &path, [mode, 0])?;

        let stat = path.entry.stat.ok_or(ENOENT)?;
        self.record_new_mode(&path.absolute, path.entry.area, &stat);
        self.publish_new_attributes(&path);
        Ok(0)
    }

    pub(crate) fn fchmod(&mut self, [fd, mode, ..]: Args) -> Outcome {
        if self.real_fd(fd).is_err() || !self.copy_up_open_file(fd)? {
            return self.lookup(fd).map(|_| 0);
        }
        let file = self.real_file(fd)?;
        let (real, area, path) = (file.fd, file.area, file.path.clone());
        self.forward(Call::Fchmod, [real, mode])?;

        let stat = self.stat_real_fd(real)?;
        self.record_new_mode(&path, area, &stat);
        self.publish_for_descriptor(fd, IN_ATTRIB);
        Ok(0)
    }

    fn record_new_mode(&mut self, path: &[u8], area: Area, stat: &Stat) {
        if stat.mode & S_IFMT == S_IFDIR {
            self.kernel.disk.view.clear_cache();
        }
        self.kernel.mark_changed(area, stat.inode);
        self.kernel.publish_change(path, area, stat.inode);
        self.is_free = self.kernel.is_free(area);
    }

    fn set_owner(&mut self, inode: u64, ids: [u64; 2]) -> Outcome<()> {
        if self.kernel.is_container() {
            return self.change_owner(inode, ids);
        }

        // Any other program is unprivileged even if squall is not, so it cannot give a file away.
        let mut pairs = ids.into_iter().zip(self.host.credentials());
        require(pairs.all(|(new, own)| [own, UNCHANGED].contains(&(new as u32))), EPERM)
    }

    /// No real file changes its owner.
    pub(crate) fn fchownat(&mut self, [dir, path, user, group, flags, _]: Args) -> Outcome {
        let path = self.load_path(dir, path, LastLink::from_flags(flags))?;
        let inode = self.stat_path(&path)?.inode;
        self.set_owner(inode, [user, group])?;
        self.kernel.mark_number_changed(inode);
        self.publish_new_attributes(&path);
        Ok(0)
    }

    pub(crate) fn fchown(&mut self, [fd, user, group, ..]: Args) -> Outcome {
        if self.real_fd(fd).is_err() {
            return self.lookup(fd).map(|_| 0);
        }
        let inode = self.stat_fd(fd)?.inode;
        self.set_owner(inode, [user, group])?;
        self.kernel.mark_number_changed(inode);
        self.publish_for_descriptor(fd, IN_ATTRIB);
        Ok(0)
    }

    /// Only private files get the new times.
    pub(crate) fn utimensat(&mut self, [dir, path, times, flags, ..]: Args) -> Outcome {
        let times = if times == 0 { [UTIME_NOW; 4] } else { self.load_words(times)? };
        let now = self.kernel.clock.wall();
        let decode = |seconds: u64, fraction| match fraction {
            UTIME_OMIT => Ok(None),
            UTIME_NOW => Ok(Some(now)),
            ..SECOND => Ok(Some(seconds.wrapping_mul(SECOND).wrapping_add(fraction))),
            _ => Err(EINVAL),
        };
        let accessed = decode(times[0], times[1])?;
        let modified = decode(times[2], times[3])?;

        let (path, area, real_inode) = if path == 0 {
            self.copy_up_open_file(dir)?;
            self.publish_for_descriptor(dir, IN_ATTRIB);
            self.real_file(dir).map(|real| (real.path.clone(), real.area, real.inode))?
        } else {
            let mut path = self.load_path(dir, path, LastLink::from_flags(flags))?;
            if path.entry.area == Area::System {
                return self.stat_path(&path).map(|_| 0);
            }
            self.copy_up(&mut path, Contents::Keep)?;
            self.publish_new_attributes(&path);
            (path.absolute, path.entry.area, path.entry.stat.ok_or(ENOENT)?.inode)
        };

        if area.is_private() {
            let inode = self.kernel.inode(real_inode, area);
            inode.accessed = accessed.or(inode.accessed).or(Some(inode.modified));
            let modified = modified.unwrap_or(inode.modified);
            self.kernel.set_modified(&path, area, real_inode, modified);
            self.kernel.mark_changed(area, real_inode);
        }
        Ok(0)
    }

    /// Returns the entries of a real directory as `struct linux_dirent64`, sorted by name.
    pub(super) fn list_directory(&mut self, fd: u64) -> Outcome<Vec<Vec<u8>>> {
        let (mut entries, mut buffer) = (Vec::new(), vec![0; 32 << 10]);
        loop {
            let room = Arg::Value(buffer.len() as u64);
            let count =
                self.real(Call::Getdents, &mut [Arg::Value(fd), Arg::Out(&mut buffer), room])?;
            let mut rest = &buffer[..count as usize];
            while let Some(entry) =
                rest.get(16..18).and_then(|it| rest.split_off(..number(it) as usize))
            {
                let name = entry[NAME_OFFSET..].iter().take_while(|byte| **byte != 0).count();
                entries.push(padded(&entry[..NAME_OFFSET + name], entry.len()));
            }
            if count == 0 {
                sort_entries(&mut entries, entry_name);
                return Ok(entries);
            }
        }
    }
}
