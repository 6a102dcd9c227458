//! Translates a program's paths into real ones.

use alloc::vec;
use alloc::vec::Vec;

use crate::abi::{
    AT_FDCWD, AT_SYMLINK_NOFOLLOW, EEXIST, ENOENT, ENOTDIR, ERANGE, S_IFMT, S_IFSOCK,
};
use crate::calls::{Caller, Outcome, fail, require};
use crate::descriptors::Object;
use crate::memory::c_string;
use crate::{Arg, Args, Call, DATA_DIR, Frame, Mount};

/// The directories whose new entries are private.
const TEMP_DIRS: [&[u8]; 3] = [b"/tmp", b"/var/tmp", b"/dev/shm"];
/// The JVM's directories in them, which it searches for the files of other processes.
const ALWAYS_PRIVATE: &[u8] = b"/hsperfdata_";
const PATH_BYTES_MAX: usize = 4_096;
const W_OK: u64 = 2;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Area {
    Installed,
    Data,
    Temp,
}

pub(crate) struct Path {
    /// The real directory that `real` is relative to.
    pub(super) dir: u64,
    /// The real path, with a final zero byte.
    pub(super) real: Vec<u8>,
    /// The path as the program sees it, without `.` and `..`. The root is empty.
    pub(crate) absolute: Vec<u8>,
    pub(super) area: Area,
}

/// Returns the rest of `path` if it is `directory` or lies below it.
pub(super) fn below<'p>(path: &'p [u8], directory: &[u8]) -> Option<&'p [u8]> {
    path.strip_prefix(directory).filter(|rest| rest.first().is_none_or(|byte| *byte == b'/'))
}

fn join(base: &[u8], path: &[u8]) -> Vec<u8> {
    let mut joined = if path.starts_with(b"/") { Vec::new() } else { base.to_vec() };
    for name in path.split(|byte| *byte == b'/') {
        match name {
            b"" | b"." => {}
            b".." => joined.truncate(joined.iter().rposition(|it| *it == b'/').unwrap_or(0)),
            _ => joined.extend([b"/", name].concat()),
        }
    }
    joined
}

/// Returns whether a path starts in the data directory, and no `..` ever leads out of it.
fn stays_in_data(path: &[u8]) -> bool {
    let step = |depth: u32, name: &[u8]| match name {
        b"" | b"." => Some(depth),
        b".." => depth.checked_sub(1),
        _ => Some(depth + 1),
    };
    let rest = below(path, DATA_DIR.as_bytes());
    rest.and_then(|rest| rest.split(|byte| *byte == b'/').try_fold(0, step)).is_some()
}

impl Path {
    /// Returns the path within the data directory.
    pub(super) fn in_data(&self) -> Vec<u8> {
        self.absolute.get(DATA_DIR.len() + 1..).unwrap_or_default().to_vec()
    }
}

impl Caller<'_> {
    pub(super) fn load_path(&mut self, dir: u64, address: u64) -> Outcome<Path> {
        let path = self.load_string(address)?;
        self.resolve(dir, &path)
    }

    pub(crate) fn resolve(&mut self, dir: u64, path: &[u8]) -> Outcome<Path> {
        require(!path.is_empty(), ENOENT)?;
        if path.ends_with(b"/docker.sock") {
            self.kernel.report_missing(crate::kernel::DOCKER);
        }
        let (dir, base) = match path.starts_with(b"/") || dir as i32 == AT_FDCWD as i32 {
            true => (AT_FDCWD, self.process().cwd.clone()),
            false => match &self.file_of(dir)?.object {
                Object::Real(real) => (real.fd, real.path.clone()),
                _ => return fail(ENOTDIR),
            },
        };
        let absolute = self.follow_system_link(join(&base, path))?;
        let written =
            if path.starts_with(b"/") { path.to_vec() } else { [&base, &b"/"[..], path].concat() };
        let (area, real) = match self.translate(&absolute) {
            // The real kernel then checks the directory before each `..`.
            _ if stays_in_data(&written) => self.translate(&written).ok_or(ENOENT)?,
            // A relative path that leaves a mount leads to the real neighbors of its source.
            _ if self.is_mounted(&base)
                && path.starts_with(b"..")
                && !self.kernel.disk.socket_paths.contains(&absolute) =>
            {
                (Area::Installed, path.to_vec())
            }
            // A final slash demands a directory.
            Some((area, real)) => (area, [real, vec![b'/'; path.ends_with(b"/").into()]].concat()),
            // The real parent of a private directory is not the one that the program sees.
            None if self.translate(&base).is_some_and(|(area, _)| area != Area::Installed)
                && !path.starts_with(b"/")
                || below(path, DATA_DIR.as_bytes()).is_some()
                || absolute != join(&base, path) =>
            {
                (Area::Installed, [b"/.", &absolute[..]].concat())
            }
            None => (Area::Installed, path.to_vec()),
        };
        self.is_free = area == Area::Installed;
        Ok(Path { dir, real: c_string(&real), absolute, area })
    }

    /// Returns the area and the real location of a path, if it is private or mounted.
    pub(super) fn translate(&mut self, path: &[u8]) -> Option<(Area, Vec<u8>)> {
        if let Some(rest) = below(path, DATA_DIR.as_bytes()) {
            return Some((Area::Data, [&self.kernel.config.data_dir, rest].concat()));
        }
        if let Some(number) = self.kernel.disk.socket_paths.iter().position(|it| it == path) {
            let name = alloc::format!("/.socket-{}-{number}", self.kernel.config.index);
            return Some(self.temporary_path(name.as_bytes()));
        }
        if let Some(real) = self.translate_mounted(path) {
            return Some((Area::Installed, real));
        }
        let rest = TEMP_DIRS.iter().find_map(|dir| below(path, dir)).filter(|it| it.len() > 1)?;
        let inner = rest[1..].iter().position(|it| *it == b'/').map_or(0, |at| rest.len() - at - 1);
        let entry = c_string(&path[..path.len() - inner]);
        let args = [
            Arg::Value(AT_FDCWD),
            Arg::In(&entry),
            Arg::Out(&mut [0; 256]),
            Arg::Value(AT_SYMLINK_NOFOLLOW),
        ];
        if !rest.starts_with(ALWAYS_PRIVATE) && self.real(Call::Statat, &mut { args }).is_ok() {
            return None;
        }
        Some(self.temporary_path(rest))
    }

    fn temporary_path(&mut self, rest: &[u8]) -> (Area, Vec<u8>) {
        let root = self.kernel.config.temp_dir.clone();
        let args = [Arg::Value(AT_FDCWD), Arg::In(&c_string(&root)), Arg::Value(0o700)];
        self.real(Call::Mkdirat, &mut { args }).ok();
        (Area::Temp, [&root, rest].concat())
    }

    /// Returns whether a path is a socket of a program outside the simulation, which is hidden.
    pub(super) fn is_foreign_socket(&mut self, path: &Path) -> bool {
        path.area == Area::Installed
            && self
                .stat_real(path.dir, &path.real, AT_SYMLINK_NOFOLLOW)
                .is_ok_and(|stat| stat.mode & S_IFMT == S_IFSOCK)
    }

    /// Makes the path of a new socket private. Many servers put a control socket in the home
    /// directory or in `/run`, where it would outlast the run and collide with parallel ones.
    pub(super) fn privatize_socket(&mut self, path: &Path) -> Outcome<Path> {
        let exists = self.stat_real(path.dir, &path.real, AT_SYMLINK_NOFOLLOW).is_ok();
        require(!exists || self.is_foreign_socket(path), EEXIST)?;
        let end = path.absolute.iter().rposition(|byte| *byte == b'/').unwrap_or(0);
        let parent = self.resolve(AT_FDCWD, &path.absolute[..=end])?;
        self.call_on_path(Call::Faccessat, &parent, [W_OK])?;
        self.kernel.disk.socket_paths.push(path.absolute.clone());
        self.resolve(AT_FDCWD, &path.absolute)
    }

    fn is_mounted(&self, path: &[u8]) -> bool {
        self.kernel.config.mounts.iter().any(|mount| below(path, &mount.target).is_some())
    }

    fn translate_mounted(&mut self, path: &[u8]) -> Option<Vec<u8>> {
        let mounts = &self.kernel.config.mounts;
        let inside = |it: &Mount| Some([&it.source, below(path, &it.target)?].concat());
        if let Some(real) = mounts.iter().find_map(inside) {
            return Some(real);
        }
        // `realpath` visits the directories above a mount, which need not exist on this computer.
        let is_above =
            !path.is_empty() && mounts.iter().any(|it| below(&it.target, path).is_some());
        (is_above && self.stat_real(AT_FDCWD, &c_string(path), 0).is_err()).then(|| b"/".to_vec())
    }

    /// Tells squall that the run depends on an installed file.
    pub(crate) fn report_file_read(&mut self, path: &Path, is_program: bool) {
        if self.kernel.config.reports_files && path.area == Area::Installed {
            self.kernel
                .observations
                .push(Frame::FileRead { path: path.absolute.clone(), is_program });
        }
    }

    /// Returns how the program sees a real path.
    pub(super) fn translate_back(&self, real: Vec<u8>) -> Vec<u8> {
        let config = &self.kernel.config;
        let private = [(&config.data_dir, DATA_DIR.as_bytes()), (&config.temp_dir, TEMP_DIRS[0])];
        let mounts = config.mounts.iter().map(|it| (&it.source, &it.target[..]));
        let seen = private
            .into_iter()
            .chain(mounts)
            .find_map(|(dir, seen)| Some([seen, below(&real, dir)?].concat()));
        seen.unwrap_or(real)
    }

    /// Makes a real call whose first arguments are a directory and a path.
    pub(crate) fn call_on_path<const N: usize>(
        &mut self,
        call: Call,
        path: &Path,
        rest: [u64; N],
    ) -> Outcome {
        let mut args = vec![Arg::Value(path.dir), Arg::In(&path.real)];
        args.extend(rest.map(Arg::Value));
        self.real(call, &mut args)
    }

    pub(super) fn read_real_link(&mut self, dir: u64, path: &[u8]) -> Outcome<Vec<u8>> {
        let (mut target, room) = (vec![0; PATH_BYTES_MAX], PATH_BYTES_MAX as u64);
        let args = [Arg::Value(dir), Arg::In(path), Arg::Out(&mut target), Arg::Value(room)];
        let length = self.real(Call::Readlinkat, &mut { args })?;
        target.truncate(length as usize);
        Ok(self.translate_back(target))
    }

    /// Returns the path of a real descriptor, with all symbolic links resolved.
    pub(crate) fn path_of_real_fd(&mut self, fd: u64) -> Outcome<Vec<u8>> {
        self.read_real_link(AT_FDCWD, alloc::format!("/proc/self/fd/{fd}\0").as_bytes())
    }

    pub(crate) fn chdir(&mut self, [path, ..]: Args) -> Outcome {
        let path = self.load_path(AT_FDCWD, path)?;
        self.change_directory(&path)
    }

    pub(crate) fn change_directory(&mut self, path: &Path) -> Outcome {
        self.real(Call::Chdir, &mut [Arg::In(&path.real)])?;
        self.update_cwd()
    }

    pub(crate) fn fchdir(&mut self, [fd, ..]: Args) -> Outcome {
        let fd = self.real_fd(fd)?;
        self.forward(Call::Fchdir, [fd])?;
        self.update_cwd()
    }

    fn update_cwd(&mut self) -> Outcome {
        self.process().cwd = join(b"", &self.read_real_link(AT_FDCWD, b"/proc/self/cwd\0")?);
        Ok(0)
    }

    pub(crate) fn getcwd(&mut self, [out, room, ..]: Args) -> Outcome {
        let cwd = &self.process().cwd;
        let cwd = c_string(if cwd.is_empty() { b"/" } else { cwd });
        require(cwd.len() as u64 <= room, ERANGE)?;
        self.is_free = true;
        self.store(out, &cwd).map(|_| cwd.len() as u64)
    }
}
