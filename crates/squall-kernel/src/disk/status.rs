//! The calls that read or set the attributes of files, and that list directories.

use alloc::collections::VecDeque;
use alloc::vec;
use alloc::vec::Vec;

use super::inotify::IN_ATTRIB;
use super::paths::{Area, Path};
use crate::abi::{
    AT_EMPTY_PATH, AT_FDCWD, AT_SYMLINK_NOFOLLOW, EINVAL, ENOENT, ENOTDIR, EPERM, S_IFCHR, S_IFDIR,
    S_IFIFO, S_IFMT, S_IFSOCK, SECOND,
};
use crate::calls::{Caller, Outcome, require};
use crate::descriptors::Object;
use crate::memory::{number, padded, words};
use crate::{Arg, Args, Call, Stat};

/// The device numbers of private files, and of objects that are not files.
const PRIVATE_DEVICE: u64 = 0xfd01;
const OBJECT_DEVICE: u64 = 0xfd02;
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
    fn scrub(&mut self, stat: Stat, area: Area) -> Stat {
        let is_directory = stat.mode & S_IFMT == S_IFDIR;
        let (size, links) = if is_directory { (BLOCK_BYTES, 1) } else { (stat.size, stat.links) };
        if area == Area::Installed {
            return Stat { size, links, ..stat };
        }
        let inode = *self.kernel.disk.inode(stat.inode);
        Stat {
            device: PRIVATE_DEVICE,
            inode: inode.number,
            modified: inode.modified,
            accessed: inode.accessed,
            size,
            links,
            ..stat
        }
    }

    pub(crate) fn stat_path(&mut self, path: &Path, flags: u64) -> Outcome<Stat> {
        if let Some(stat) = self.stat_system_file(path)? {
            return Ok(stat);
        }
        let stat = self.stat_real(path.dir, &path.real, flags & AT_SYMLINK_NOFOLLOW)?;
        require(stat.mode & S_IFMT != S_IFSOCK || path.area != Area::Installed, ENOENT)?;
        Ok(self.scrub(stat, path.area))
    }

    pub(super) fn stat_fd(&mut self, fd: u64) -> Outcome<Stat> {
        let id = self.lookup(fd)?;
        let file = self.kernel.file(id);
        let (kind, represented_device) = match &file.object {
            Object::Real(real) => {
                let (area, real) = (real.area, self.real_fd(fd)?);
                return self.stat_real_fd(real).map(|stat| self.scrub(stat, area));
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
        self.store(out, &self.host.encode_stat(&stat))
    }

    pub(crate) fn statat(&mut self, [dir, path, out, flags, ..]: Args) -> Outcome {
        let mut path = if path == 0 { Vec::new() } else { self.load_string(path)? };
        if path.is_empty() && flags & AT_EMPTY_PATH != 0 {
            if dir as i32 != AT_FDCWD as i32 {
                return self.fstat([dir, out, 0, 0, 0, 0]);
            }
            path.push(b'.');
        }
        let path = self.resolve(dir, &path)?;
        let stat = self.stat_path(&path, flags)?;
        self.store(out, &self.host.encode_stat(&stat))
    }

    pub(crate) fn faccessat(&mut self, [dir, path, mode, ..]: Args) -> Outcome {
        let path = self.load_path(dir, path)?;
        match self.stat_system_file(&path)? {
            Some(_) => Ok(0),
            None => self.call_on_path(Call::Faccessat, &path, [mode]),
        }
    }

    pub(crate) fn readlinkat(&mut self, [dir, path, out, room, ..]: Args) -> Outcome {
        require(room as i32 > 0, EINVAL)?;
        let name = self.load_string(path)?;
        let mut target = match self.read_system_link(&name)? {
            Some(target) => target,
            None => {
                let path = self.resolve(dir, &name)?;
                require(self.stat_system_file(&path)?.is_none(), EINVAL)?;
                self.read_real_link(path.dir, &path.real)?
            }
        };
        target.truncate(room as u32 as usize);
        self.store(out, &target).map(|_| target.len() as u64)
    }

    pub(crate) fn statfs(&mut self, [path, out, ..]: Args) -> Outcome {
        let path = self.load_path(AT_FDCWD, path)?;
        self.stat_path(&path, 0)?;
        self.store(out, &padded(&words(&FILE_SYSTEM), 120))
    }

    pub(crate) fn fstatfs(&mut self, [fd, out, ..]: Args) -> Outcome {
        self.lookup(fd)?;
        self.store(out, &padded(&words(&FILE_SYSTEM), 120))
    }

    pub(crate) fn fchmodat(&mut self, [dir, path, mode, ..]: Args) -> Outcome {
        let path = self.load_path(dir, path)?;
        self.call_on_path(Call::Fchmodat, &path, [mode])
            .inspect(|_| self.publish_new_attributes(&path))
    }

    /// A program is unprivileged even if squall is not, so it cannot give a file away.
    fn check_new_owner(&mut self, ids: [u64; 2]) -> Outcome<()> {
        let mut pairs = ids.into_iter().zip(self.host.credentials());
        require(pairs.all(|(new, own)| [own, UNCHANGED].contains(&(new as u32))), EPERM)
    }

    pub(crate) fn fchownat(&mut self, [dir, path, user, group, flags, _]: Args) -> Outcome {
        let path = self.load_path(dir, path)?;
        self.stat_path(&path, flags)?;
        self.check_new_owner([user, group])?;
        self.call_on_path(Call::Fchownat, &path, [UNCHANGED.into(), UNCHANGED.into(), flags])
            .inspect(|_| self.publish_new_attributes(&path))
    }

    pub(crate) fn fchmod(&mut self, [fd, mode, ..]: Args) -> Outcome {
        let Ok(real) = self.real_fd(fd) else { return self.lookup(fd).map(|_| 0) };
        self.forward(Call::Fchmod, [real, mode])
            .inspect(|_| self.publish_for_descriptor(fd, IN_ATTRIB))
    }

    pub(crate) fn fchown(&mut self, [fd, user, group, ..]: Args) -> Outcome {
        let Ok(real) = self.real_fd(fd) else { return self.lookup(fd).map(|_| 0) };
        self.check_new_owner([user, group])?;
        self.forward(Call::Fchown, [real, UNCHANGED.into(), UNCHANGED.into()])
            .inspect(|_| self.publish_for_descriptor(fd, IN_ATTRIB))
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
        let (area, real_inode) = if path == 0 {
            self.publish_for_descriptor(dir, IN_ATTRIB);
            self.real_file(dir).map(|real| (real.area, real.inode))?
        } else {
            let path = self.load_path(dir, path)?;
            self.publish_new_attributes(&path);
            (path.area, self.stat_real(path.dir, &path.real, flags)?.inode)
        };
        if area != Area::Installed {
            let inode = self.kernel.disk.inode(real_inode);
            inode.accessed = accessed.or(inode.accessed).or(Some(inode.modified));
            let modified = modified.unwrap_or(inode.modified);
            self.kernel.set_modified(real_inode, modified);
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
                entries.sort_by(|a: &Vec<u8>, b| a[NAME_OFFSET..].cmp(&b[NAME_OFFSET..]));
                return Ok(entries);
            }
        }
    }

    pub(crate) fn getdents(&mut self, [fd, out, room, ..]: Args) -> Outcome {
        let real = self.real_file(fd).map_err(|_| ENOTDIR)?;
        let (real_fd, is_private) = (real.fd, real.is_private());
        let mut listing = match real.listing.take() {
            Some(listing) => listing,
            // The real order differs between two checkouts of a project.
            None if is_private || !self.kernel.config.is_generator_3 => {
                VecDeque::from(self.list_directory(real_fd)?)
            }
            None => return self.forward(Call::Getdents, [real_fd, out, room]),
        };
        let mut bytes = Vec::new();
        while listing.front().is_some_and(|it| bytes.len() + it.len() <= room as u32 as usize) {
            let entry = listing.pop_front().unwrap_or_default();
            let real = number(&entry);
            let inode = if is_private { self.kernel.disk.inode(real).number } else { real };
            bytes.extend(words(&[inode, 1]));
            bytes.extend(&entry[16..]);
        }
        let is_too_small = bytes.is_empty() && !listing.is_empty();
        self.real_file(fd)?.listing = Some(listing);
        require(!is_too_small, EINVAL)?;
        self.store(out, &bytes).map(|_| bytes.len() as u64)
    }
}
