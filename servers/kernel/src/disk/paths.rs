//! Resolves a program's paths in the view, one name at a time.

use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;

use super::system_files::is_system_path;
use super::view::{Area, Entry, REMOVED_DIR, child};
use crate::abi::{
    AT_FDCWD, AT_SYMLINK_NOFOLLOW, EISDIR, ELOOP, ENAMETOOLONG, ENOENT, ENOTDIR, ERANGE, S_IFDIR,
    S_IFLNK, S_IFMT, X_OK,
};
use crate::calls::{Caller, Outcome, fail, require};
use crate::descriptors::Object;
use crate::memory::c_string;
use crate::{Arg, Args, Call, DATA_DIR, Frame, Mount};

/// Linux's limits on the length of a path, and on the symbolic links in it.
const PATH_BYTES_MAX: usize = 4_096;
const LINKS_MAX: u32 = 40;

/// The handling of a symbolic link in the last component of a path.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum LastLink {
    Follow,
    /// Follow it in order to create a file, which its target's final slash would forbid.
    FollowToCreate,
    /// Follow it only if the path ends with a slash.
    Stop,
    /// Never follow it, because the call creates, removes or renames that name.
    Keep,
}

pub(crate) struct Path {
    /// The path as the program sees it, without `.`, `..` and symbolic links. The root is empty.
    pub(crate) absolute: Vec<u8>,
    /// The path as the program has written it, preceded by its directory if it was relative.
    written: Vec<u8>,
    pub(super) entry: Arc<Entry>,
}

/// The end of one pass over a path.
enum Pass {
    Found(Vec<u8>, Arc<Entry>),
    /// The path that remains after a symbolic link.
    Link(Vec<u8>),
    /// The path that remains after `..`.
    Parent(Vec<u8>),
}

/// Returns the rest of `path` if it is `directory` or lies below it.
pub(crate) fn below<'p>(path: &'p [u8], directory: &[u8]) -> Option<&'p [u8]> {
    path.strip_prefix(directory).filter(|rest| rest.first().is_none_or(|byte| *byte == b'/'))
}

/// Returns an absolute path without its last name.
pub(super) fn parent_of(path: &[u8]) -> &[u8] {
    &path[..path.iter().rposition(|byte| *byte == b'/').unwrap_or(0)]
}

fn trim_slashes(path: &[u8]) -> &[u8] {
    &path[..path.iter().rposition(|byte| *byte != b'/').map_or(0, |at| at + 1)]
}

/// Removes `.` and `..` from an absolute path, without regard to symbolic links.
fn normalize(path: &[u8]) -> Vec<u8> {
    let mut normal = Vec::new();
    for name in path.split(|byte| *byte == b'/') {
        match name {
            b"" | b"." => {}
            b".." => normal.truncate(parent_of(&normal).len()),
            _ => normal.extend([b"/", name].concat()),
        }
    }
    normal
}

impl LastLink {
    pub(super) const fn from_flags(flags: u64) -> Self {
        if flags & AT_SYMLINK_NOFOLLOW == 0 { Self::Follow } else { Self::Stop }
    }
}

impl Path {
    /// Returns a path for a file that has no entry.
    pub(super) fn unnamed(absolute: &[u8], area: Area) -> Self {
        let entry = Arc::new(Entry::missing(area, Vec::new()));
        Self { absolute: absolute.to_vec(), written: Vec::new(), entry }
    }

    /// Returns the path within the data directory.
    pub(super) fn in_data(&self) -> Vec<u8> {
        self.entry.real.get(self.entry.data_dir_length + 1..).unwrap_or_default().to_vec()
    }

    /// Returns whether the path demands a directory, because it ends with a slash.
    pub(super) fn has_final_slash(&self) -> bool {
        self.written.ends_with(b"/")
    }

    /// Returns the last name as it was written, which may be `.` or `..`.
    pub(super) fn last_name(&self) -> &[u8] {
        trim_slashes(&self.written).rsplit(|byte| *byte == b'/').next().unwrap_or_default()
    }

    /// Returns the real path for a call, with the final slash and a zero byte.
    pub(super) fn real(&self) -> Vec<u8> {
        let end: &[u8] = if self.has_final_slash() { b"/\0" } else { b"\0" };
        [&self.entry.real, end].concat()
    }
}

impl Caller<'_> {
    pub(crate) fn load_path(&mut self, dir: u64, address: u64, last: LastLink) -> Outcome<Path> {
        let path = self.load_string(address)?;
        self.resolve(dir, &path, last)
    }

    /// Finds the entry of a path. It may be missing, but its directory exists.
    pub(crate) fn resolve(&mut self, dir: u64, path: &[u8], last: LastLink) -> Outcome<Path> {
        require(!path.is_empty(), ENOENT)?;
        require(path.len() < PATH_BYTES_MAX, ENAMETOOLONG)?;
        if path.ends_with(b"/docker.sock") {
            self.kernel.report_missing(crate::kernel::DOCKER);
        }

        let written = self.prepend_directory(dir, path)?;
        let mut area = Area::Lower;
        let found = self.walk(&written, last, &mut area);
        self.is_free = self.kernel.is_free(area);
        found.map(|(absolute, entry)| Path { absolute, written, entry })
    }

    /// Returns the entry at a path that has been resolved before.
    pub(super) fn find(&mut self, absolute: &[u8]) -> Outcome<Arc<Entry>> {
        self.walk(absolute, LastLink::Keep, &mut Area::Lower).map(|(_, entry)| entry)
    }

    fn prepend_directory(&mut self, dir: u64, path: &[u8]) -> Outcome<Vec<u8>> {
        if path.starts_with(b"/") {
            return Ok(path.to_vec());
        }
        let base = match dir as i32 == AT_FDCWD as i32 {
            true => &self.process().cwd,
            false => match &self.file_of(dir)?.object {
                Object::Real(real) if real.is_directory => &real.path,
                _ => return fail(ENOTDIR),
            },
        };
        let base_length = base.len();
        let written = child(base, path);

        // A relative path that leaves a mount leads to the real neighbors of its source.
        let is_left = |mount: &&Mount| {
            below(&written[..base_length], &mount.target).is_some()
                && below(&normalize(&written), &mount.target).is_none()
        };
        let mut mounts = self.kernel.config.mounts.iter().filter(|_| path.starts_with(b".."));
        Ok(match mounts.find(is_left).filter(|_| self.kernel.config.root.is_empty()) {
            Some(mount) => [&mount.source, &written[mount.target.len()..]].concat(),
            None => written,
        })
    }

    /// Resolves an absolute path. `area` receives that of the last entry, even if the walk fails.
    fn walk(
        &mut self,
        path: &[u8],
        last: LastLink,
        area: &mut Area,
    ) -> Outcome<(Vec<u8>, Arc<Entry>)> {
        let mut pass = self.walk_once(path, last, area)?;
        let mut links = 0;
        loop {
            let rest = match pass {
                Pass::Found(absolute, entry) => return Ok((absolute, entry)),
                Pass::Parent(rest) => rest,
                Pass::Link(rest) => {
                    links += 1;
                    require(links <= LINKS_MAX, ELOOP)?;
                    rest
                }
            };
            pass = self.walk_once(&rest, last, area)?;
        }
    }

    /// Follows a path to its end, or to its first symbolic link or `..`.
    fn walk_once(&mut self, path: &[u8], last: LastLink, area: &mut Area) -> Outcome<Pass> {
        let names = trim_slashes(path);
        let demands_directory = names.len() < path.len() && last != LastLink::Keep;

        // Most paths are in a directory that has been seen before.
        let known = self.kernel.disk.view.cached(parent_of(names));
        let (mut absolute, mut entry) = match known.filter(|it| it.kind() == S_IFDIR) {
            Some(directory) => (parent_of(names).to_vec(), directory),
            None => (Vec::new(), self.look_up_root()?),
        };
        *area = entry.area;

        let mut end = absolute.len();
        for name in names[end..].split(|byte| *byte == b'/').skip(1) {
            end += name.len() + 1;
            let rest = &path[end..];
            require(entry.stat.is_some(), ENOENT)?;
            require(entry.kind() == S_IFDIR, ENOTDIR)?;
            match name {
                b"" | b"." => continue,
                b".." => return Ok(Pass::Parent([parent_of(&absolute), rest].concat())),
                _ => absolute = child(&absolute, name),
            }

            if is_system_path(&absolute) {
                *area = Area::System;
                let keeps_link = last == LastLink::Stop && !demands_directory;
                return self.enter_system_path(&[&absolute, rest].concat(), keeps_link);
            }
            entry = self.look_up(&entry, &absolute)?;
            *area = entry.area;

            let follows = end < names.len()
                || demands_directory
                || matches!(last, LastLink::Follow | LastLink::FollowToCreate);
            if entry.kind() == S_IFLNK && follows {
                let creates = end == names.len() && last == LastLink::FollowToCreate;
                require(!creates || !entry.target.ends_with(b"/"), EISDIR)?;
                return Ok(Pass::Link(match entry.target.starts_with(b"/") {
                    true => [&entry.target, rest].concat(),
                    false => [&child(parent_of(&absolute), &entry.target), rest].concat(),
                }));
            }
        }
        require(!demands_directory || matches!(entry.kind(), 0 | S_IFDIR), ENOTDIR)?;
        Ok(Pass::Found(absolute, entry))
    }

    /// The model provides or hides most system files, so their paths are not looked up.
    fn enter_system_path(&mut self, path: &[u8], keeps_link: bool) -> Outcome<Pass> {
        let path = normalize(path);
        if keeps_link && let Some(target) = self.proc_link_target(&path) {
            let entry = Entry { target, ..Entry::missing(Area::System, path.clone()) };
            return Ok(Pass::Found(path, Arc::new(entry)));
        }

        let absolute = self.follow_system_link(path)?;
        if !is_system_path(&absolute) {
            return Ok(Pass::Link(absolute));
        }
        let entry = Arc::new(Entry::missing(Area::System, absolute.clone()));
        Ok(Pass::Found(absolute, entry))
    }

    /// Tells squall that the run depends on a real file, under the name that the program has used.
    pub(crate) fn report_file_read(&mut self, path: &Path, is_program: bool) {
        self.report_initial_file(path, is_program);
        let Some(lower) = path.entry.lower.as_ref().filter(|_| self.kernel.config.reports_files)
        else {
            return;
        };
        if path.entry.kind() != S_IFDIR {
            let has_dots = path.written.windows(2).any(|pair| pair == b"..");
            let is_misleading = has_dots || *lower != path.absolute;
            let path = if is_misleading { lower.clone() } else { normalize(&path.written) };
            self.kernel.observations.push(Frame::FileRead { path, is_program });
        }
    }

    /// Tells squall that the run depends on a file, if a disk has started with a copy of it.
    pub(super) fn report_initial_file(&mut self, path: &Path, is_program: bool) {
        if self.kernel.config.reports_files
            && path.entry.area == Area::Data
            && path.entry.kind() != S_IFDIR
            && let Some(stat) = path.entry.stat
            && let Some(inode) = self.kernel.disk.inodes.get(&stat.inode)
            && crate::INITIAL_INODES.contains(&inode.number)
        {
            let path = path.absolute.clone();
            self.kernel.observations.push(Frame::FileRead { path, is_program });
        }
    }

    /// Makes a real call whose first arguments are a directory and a path.
    pub(crate) fn call_on_path(&mut self, call: Call, path: &Path, [a, b]: [u64; 2]) -> Outcome {
        let real = path.real();
        self.real(call, &mut [Arg::Value(AT_FDCWD), Arg::In(&real), Arg::Value(a), Arg::Value(b)])
    }

    /// Makes such a call on a real path.
    pub(super) fn call_at(&mut self, call: Call, real: &[u8], [a, b]: [u64; 2]) -> Outcome {
        let real = c_string(real);
        self.real(call, &mut [Arg::Value(AT_FDCWD), Arg::In(&real), Arg::Value(a), Arg::Value(b)])
    }

    pub(super) fn read_real_link(&mut self, dir: u64, real: &[u8]) -> Outcome<Vec<u8>> {
        let real = c_string(real);
        let mut target = vec![0; PATH_BYTES_MAX];
        let room = Arg::Value(PATH_BYTES_MAX as u64);
        let args = [Arg::Value(dir), Arg::In(&real), Arg::Out(&mut target), room];
        let length = self.real(Call::Readlinkat, &mut { args })?;
        Ok(target[..length as usize].to_vec())
    }

    /// Returns the path of an open file.
    pub(crate) fn path_of(&mut self, fd: u64) -> Outcome<Vec<u8>> {
        self.real_file(fd).map(|file| file.path.clone())
    }

    pub(crate) fn chdir(&mut self, [path, ..]: Args) -> Outcome {
        let path = self.load_path(AT_FDCWD, path, LastLink::Follow)?;
        self.change_directory(&path)
    }

    pub(crate) fn fchdir(&mut self, [fd, ..]: Args) -> Outcome {
        let path = self.resolve(fd, b".", LastLink::Follow)?;
        self.change_directory(&path)
    }

    /// Enters the first directory of a command, which squall may have given by its real path.
    pub(crate) fn enter_first_directory(&mut self, cwd: &[u8]) -> Outcome {
        if self.kernel.is_container() {
            self.create_directories(cwd)?;
        }
        let mut path = self.resolve(AT_FDCWD, cwd, LastLink::Follow)?;
        let data_dir = self.kernel.config.data_dir.clone();
        if let Ok((data_dir, _)) = self.walk(&data_dir, LastLink::Follow, &mut Area::Lower)
            && let Some(rest) = below(&path.absolute, &data_dir).filter(|_| !data_dir.is_empty())
        {
            let seen = [DATA_DIR.as_bytes(), rest].concat();
            path = self.resolve(AT_FDCWD, &seen, LastLink::Follow)?;
        }
        self.change_directory(&path)
    }

    /// All real paths are absolute, so the real process need not change its directory.
    fn change_directory(&mut self, path: &Path) -> Outcome {
        require(self.stat_path(path)?.mode & S_IFMT == S_IFDIR, ENOTDIR)?;
        if path.entry.area != Area::System {
            self.call_on_path(Call::Faccessat, path, [X_OK, 0])?;
        }
        self.process().cwd = self.kernel.mounted_path(path.absolute.clone());
        Ok(0)
    }

    pub(crate) fn getcwd(&mut self, [out, room, ..]: Args) -> Outcome {
        let cwd = &self.process().cwd;
        require(cwd != REMOVED_DIR, ENOENT)?;
        let cwd = c_string(if cwd.is_empty() { b"/" } else { cwd });
        require(cwd.len() as u64 <= room, ERANGE)?;
        self.is_free = true;
        self.store(out, &cwd).map(|_| cwd.len() as u64)
    }
}
