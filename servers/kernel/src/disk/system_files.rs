//! The files that describe the machine: those in `/proc`, `/sys` and `/dev`, and the resolver's.
//! The model provides the ones that runtimes need, and hides the rest.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::paths::{Path, below};
use super::view::Area;
use crate::abi::{
    EACCES, EISDIR, ENOENT, ENXIO, O_ACCMODE, O_DIRECTORY, S_IFDIR, S_IFIFO, S_IFLNK, S_IFREG,
    SECOND,
};
use crate::calls::{Caller, Outcome, fail, require};
use crate::descriptors::{FileId, Object};
use crate::machine::{CPUS, MEMORY_BYTES, RELEASE};
use crate::memory::c_string;
use crate::net::listener::BACKLOG_MAX;
use crate::{Arg, Call, SDK_DIR, SDK_STREAMS, Stat};

const HIDDEN: [&[u8]; 6] =
    [b"/proc", b"/sys", b"/dev/fd", b"/run/nscd", b"/var/run/nscd", b"/run/systemd"];
/// The files in `/etc` that the model provides.
const CONFIGURATION: [&[u8]; 4] = [b"hosts", b"hostname", b"resolv.conf", b"nsswitch.conf"];
/// The C library finds the first thread's stack here.
const MAPS: &[u8] = b"/proc/self/maps";
const DIRECTORIES: [&[u8]; 4] = [b"/proc", b"/proc/self", b"/sys", SDK_DIR.as_bytes()];
const RANDOM_DEVICES: [&[u8]; 2] = [b"/dev/random", b"/dev/urandom"];
const STANDARD_STREAMS: [&[u8]; 3] = [b"/dev/stdin", b"/dev/stdout", b"/dev/stderr"];
/// The memory that every process appears to use, in pages.
pub(crate) const RESIDENT_PAGES: u64 = 8_192;

/// Returns whether a path is outside the view: a device, or a file that is provided or hidden.
pub(super) fn is_system_path(path: &[u8]) -> bool {
    if let Some(name) = path.strip_prefix(b"/etc/") {
        return CONFIGURATION.contains(&name);
    }
    let is_device = path.starts_with(b"/dev/") && below(path, b"/dev/shm").is_none();
    is_device || HIDDEN.iter().any(|dir| below(path, dir).is_some())
}

/// Returns the descriptor that a path stands for.
fn descriptor_of(path: &[u8]) -> Option<u64> {
    let standard = STANDARD_STREAMS.iter().position(|it| *it == path).map(|fd| fd as u64);
    let number = path.strip_prefix(b"/proc/self/fd/").or(path.strip_prefix(b"/dev/fd/"));
    standard.or_else(|| str::from_utf8(number?).ok()?.parse().ok())
}

impl Caller<'_> {
    /// Names the calling process `self`, and follows the links to its executable and its files.
    pub(super) fn follow_system_link(&mut self, path: Vec<u8>) -> Outcome<Vec<u8>> {
        if !path.starts_with(b"/proc/") && !path.starts_with(b"/dev/") {
            return Ok(path);
        }
        let own = below(&path, format!("/proc/{}", self.pid).as_bytes());
        let path = own.map(|rest| [b"/proc/self", rest].concat()).unwrap_or(path);
        Ok(self.read_system_link(&path)?.filter(|it| it.starts_with(b"/")).unwrap_or(path))
    }

    pub(super) fn read_system_link(&mut self, path: &[u8]) -> Outcome<Option<Vec<u8>>> {
        if let Some(target) = self.proc_link_target(path) {
            return Ok(Some(target));
        }

        let Some(fd) = descriptor_of(path) else {
            let is_own = below(path, format!("/proc/{}", self.pid).as_bytes()) == Some(b"/exe");
            let is_executable = is_own || path == b"/proc/self/exe";
            return Ok(is_executable.then(|| self.process().executable.clone()));
        };
        let id = self.lookup(fd).map_err(|_| ENOENT)?;
        Ok(Some(self.link_target(id)))
    }

    /// Returns the target of a link in a container's `/proc`.
    pub(super) fn proc_link_target(&mut self, path: &[u8]) -> Option<Vec<u8>> {
        match self.find_proc_descriptor(path) {
            Some(id) => Some(self.link_target(id)),
            None => self.read_proc_link(path),
        }
    }

    fn link_target(&mut self, id: FileId) -> Vec<u8> {
        match &self.kernel.file(id).object {
            Object::Real(real) if real.path.is_empty() => b"/".to_vec(),
            Object::Real(real) if real.path != b"/memfd" => real.path.clone(),
            _ => format!("pipe:[{id}]").into(),
        }
    }

    fn system_file_contents(&mut self, path: &[u8]) -> Option<String> {
        if let Some(text) = self.read_proc_file(path).or_else(|| self.kernel.resolver_file(path)) {
            return Some(text);
        }

        let (pid, kib) = (self.pid, MEMORY_BYTES >> 10);
        let each_cpu = |describe: fn(u32) -> String| (0..CPUS).map(describe).collect::<String>();
        Some(match str::from_utf8(path).ok()? {
            "/etc/hosts" => self.kernel.config.hosts.clone(),
            "/etc/hostname" | "/proc/sys/kernel/hostname" => self.kernel.config.name.clone() + "\n",
            "/etc/resolv.conf" => "nameserver 127.0.0.1\n".into(),
            // A query for the name server shows that a test needs the internet.
            "/etc/nsswitch.conf" if self.kernel.delays.is_some() => {
                "passwd: files\ngroup: files\nhosts: files dns\n".into()
            }
            "/etc/nsswitch.conf" => "passwd: files\ngroup: files\nhosts: files\n".into(),
            "/proc/sys/kernel/osrelease" => format!("{RELEASE}\n"),
            "/proc/sys/net/core/somaxconn" => format!("{BACKLOG_MAX}\n"),
            "/proc/sys/vm/overcommit_memory" => "1\n".into(),
            "/proc/sys/vm/max_map_count" => "262144\n".into(),
            "/proc/sys/kernel/cap_last_cap" if self.kernel.is_container() => "40\n".into(),
            "/proc/loadavg" => format!("0.00 0.00 0.00 1/1 {pid}\n"),
            "/proc/uptime" => "1000.00 1000.00\n".into(),
            "/proc/meminfo" => {
                format!("MemTotal: {kib} kB\nMemFree: {0} kB\nMemAvailable: {0} kB\n", kib / 2)
            }
            "/proc/cpuinfo" => {
                each_cpu(|cpu| format!("processor\t: {cpu}\nmodel name\t: squall\n\n"))
            }
            "/proc/stat" => {
                let cpus = each_cpu(|cpu| format!("cpu{cpu} 0 0 0 0 0 0 0 0 0 0\n"));
                let clock = &self.kernel.clock;
                let booted = match self.kernel.is_container() {
                    true => clock.wall().saturating_sub(clock.uptime()) / SECOND,
                    false => 0,
                };
                format!("cpu  0 0 0 0 0 0 0 0 0 0\n{cpus}btime {booted}\n")
            }
            "/sys/devices/system/cpu/online"
            | "/sys/devices/system/cpu/possible"
            | "/sys/devices/system/cpu/present" => format!("0-{}\n", CPUS - 1),
            // On ARM64, Redis refuses to start unless this file rules out an old kernel bug.
            "/proc/self/smaps" if cfg!(target_arch = "aarch64") => {
                "0-1000000000000 rw-p 00000000 00:00 0\nShared_Dirty: 4 kB\n".into()
            }
            "/proc/self/statm" => format!("{RESIDENT_PAGES} {RESIDENT_PAGES} 0 0 0 0 0\n"),
            "/proc/self/status" => {
                format!("Name:\tnode\nPid:\t{pid}\nVmRSS:\t{} kB\n", RESIDENT_PAGES * 4)
            }
            "/proc/self/stat" => {
                let (parent, zeros) = (self.process().parent, |count| "0 ".repeat(count));
                let memory = format!("{} {RESIDENT_PAGES}", RESIDENT_PAGES << 12);
                format!("{pid} (node) R {parent} {}{memory} {}0\n", zeros(18), zeros(27))
            }
            "/proc/self/cmdline" => {
                let args: Vec<u8> =
                    self.process().args.iter().flat_map(|it| c_string(it)).collect();
                String::from_utf8_lossy(&args).into()
            }
            _ => return None,
        })
    }

    /// Returns the attributes of a path, unless the real kernel provides the file.
    pub(super) fn stat_system_file(&mut self, path: &Path) -> Outcome<Option<Stat>> {
        let target = &path.entry.target;
        let path = &path.absolute[..];
        let stat = |mode, size| Some(Stat { mode, size, links: 1, inode: 1, ..Stat::default() });
        if !target.is_empty() {
            return Ok(stat(S_IFLNK | 0o777, target.len() as u64));
        } else if let Some(fd) = descriptor_of(path) {
            return self.stat_fd(fd).map(Some);
        } else if let Some(contents) = self.system_file_contents(path) {
            return Ok(stat(S_IFREG | 0o444, contents.len() as u64));
        } else if self.find_proc_descriptor(path).is_some() {
            return Ok(stat(S_IFIFO | 0o600, 0));
        } else if DIRECTORIES.contains(&path) || self.list_proc_directory(path).is_some() {
            return Ok(stat(S_IFDIR | 0o555, 0));
        }
        let is_hidden = path != MAPS && HIDDEN.iter().any(|dir| below(path, dir).is_some());
        require(!is_hidden && !self.kernel.is_hidden_device(path), ENOENT).map(|()| None)
    }

    /// The real directory is empty, and `getdents` adds the names.
    fn open_proc_directory(&mut self, path: &Path, flags: u64) -> Outcome {
        require(flags & O_ACCMODE == 0, EISDIR)?;
        let empty_dir = self.kernel.config.container.as_ref().ok_or(ENOENT)?.empty_dir.clone();
        let fd = self.call_at(Call::Openat, &empty_dir, [O_DIRECTORY, 0])?;
        self.install_real(fd, path, flags, 0)
    }

    /// Opens a path, unless the real kernel provides the file.
    pub(super) fn open_system_file(&mut self, path: &Path, flags: u64) -> Outcome<Option<u64>> {
        let name = &path.absolute[..];
        if let Some(fd) = descriptor_of(name) {
            let file = self.lookup(fd)?;
            return self.install(file, flags).map(Some);
        } else if let Some(file) = self.find_proc_descriptor(name) {
            return self.install(file, flags).map(Some);
        } else if self.list_proc_directory(name).is_some() {
            return self.open_proc_directory(path, flags).map(Some);
        } else if RANDOM_DEVICES.contains(&name) {
            return self.open_object(Object::Random, flags).map(Some);
        } else if let Some(file @ [_, ..]) = below(name, SDK_DIR.as_bytes()) {
            // Programs also put logs there, which are discarded.
            let is_json = file.ends_with(b".jsonl") || file == b"/sdk.json";
            let stream = SDK_STREAMS + self.kernel.retired_ids + self.pid;
            let object = if is_json { Object::Log(stream) } else { Object::Random };
            require(flags & O_ACCMODE != 0, ENOENT)?;
            return self.open_object(object, flags).map(Some);
        } else if name == b"/dev/tty" {
            return fail(ENXIO);
        } else if name == b"/dev/ptmx" {
            self.kernel.report_missing("pseudoterminals");
            return fail(ENOENT);
        }
        let Some(contents) = self.system_file_contents(name) else {
            return require(self.stat_system_file(path)?.is_none(), EACCES).map(|()| None);
        };
        require(flags & O_ACCMODE == 0, EACCES)?;
        let fd = self.real(Call::MemfdCreate, &mut [Arg::In(b"file\0"), Arg::Value(0)])?;
        let length = Arg::Value(contents.len() as u64);
        self.real(
            Call::Pwrite,
            &mut [Arg::Value(fd), Arg::In(contents.as_bytes()), length, Arg::Value(0)],
        )?;
        // As a private file, it gets a time from the model.
        let inode = self.stat_real_fd(fd)?.inode;
        self.kernel.disk.inodes.remove(&inode);
        self.install_real(fd, &Path::unnamed(name, Area::Temp), flags, inode).map(Some)
    }
}
