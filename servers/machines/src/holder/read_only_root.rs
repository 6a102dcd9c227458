//! A root directory that shows the real files, but connects to no real socket or FIFO.
//!
//! A read-only mount does not prevent `connect`, or a write to a FIFO. But the kernel finds the
//! other end by its inode, and an overlay has inodes of its own. So every real directory is shown
//! through an overlay, which also covers the sockets and FIFOs that appear later.
//!
//! In a user namespace, a directory above a mount point cannot be a layer of an overlay. Such a
//! directory is rebuilt entry by entry.

use std::fs::{self, File};
use std::os::fd::AsRawFd;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::{env, io};

use nix::fcntl::{OFlag, open};
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sched::{CloneFlags, unshare};
use nix::sys::stat::Mode;
use nix::sys::statvfs::{FsFlags, statvfs};
use nix::unistd::pivot_root;

/// An empty, writable directory in the new root.
pub(super) const TEMP_DIR: &str = "/squall-tmp";

/// The set-up fails if the rebuilt directories have more entries, since each needs a mount.
const ENTRIES_MAX: usize = 10_000;
/// The devices that lead to no other process.
const DEVICES: [&str; 5] = ["/dev/full", "/dev/null", "/dev/random", "/dev/urandom", "/dev/zero"];
/// The symbolic links in `/dev`, with their targets.
const DEVICE_LINKS: [(&str, &str); 5] = [
    ("/dev/fd", "/proc/self/fd"),
    ("/dev/ptmx", "pts/ptmx"),
    ("/dev/stderr", "fd/2"),
    ("/dev/stdin", "fd/0"),
    ("/dev/stdout", "fd/1"),
];
/// The new file systems, with their types and flags.
const PRIVATE_MOUNTS: [(&str, &str, MsFlags); 4] = [
    ("/dev/pts", "devpts", MsFlags::empty()),
    ("/dev/shm", "tmpfs", MsFlags::empty()),
    ("/proc", "proc", MsFlags::MS_RDONLY),
    (TEMP_DIR, "tmpfs", MsFlags::empty()),
];
const NONE: Option<&str> = None;

struct RootBuilder {
    root: PathBuf,
    /// An overlay without an upper layer needs two lower ones.
    empty_layer: File,
    mount_points: Vec<PathBuf>,
    working_dir: PathBuf,
}

/// Builds the root at an empty directory in a new mount namespace, and moves this process into it.
pub(super) fn enter(root: &Path) -> io::Result<()> {
    unshare(CloneFlags::CLONE_NEWNS)?;
    mount(NONE, "/", NONE, MsFlags::MS_REC | MsFlags::MS_PRIVATE, NONE)?;
    let mount_points = read_mount_points()?;

    mount(NONE, root, Some("tmpfs"), MsFlags::empty(), NONE)?;
    let empty = root.join(".squall-empty");
    fs::create_dir(&empty)?;
    let builder = RootBuilder {
        root: root.to_owned(),
        empty_layer: File::open(empty)?,
        mount_points,
        working_dir: env::current_dir()?,
    };
    builder.add_system_files()?;
    builder.add_real_files()?;
    make_read_only(root)?;

    // This stacks the old root on the new one, and then detaches it; see `pivot_root(2)`.
    env::set_current_dir(root)?;
    pivot_root(".", ".")?;
    umount2(".", MntFlags::MNT_DETACH)?;
    env::set_current_dir(&builder.working_dir)
}

impl RootBuilder {
    fn add_system_files(&self) -> io::Result<()> {
        for (path, kind, flags) in PRIVATE_MOUNTS {
            let target = self.target(Path::new(path));
            fs::create_dir_all(&target)?;
            mount(Some(kind), &target, Some(kind), flags, NONE)?;
        }

        // Some containers forbid this mount, and most programs work without it.
        let sys = self.target(Path::new("/sys"));
        fs::create_dir(&sys)?;
        mount(Some("sysfs"), &sys, Some("sysfs"), MsFlags::MS_RDONLY, NONE).ok();

        for device in DEVICES.map(Path::new) {
            bind_file(&open_path(device)?, &self.target(device))?;
        }
        for (path, destination) in DEVICE_LINKS {
            symlink(destination, self.target(Path::new(path)))?;
        }
        Ok(())
    }

    fn add_real_files(&self) -> io::Result<()> {
        let mut pending = list(Path::new("/"));
        pending.retain(|path| !self.target(path).exists());

        for _ in 0..ENTRIES_MAX {
            let Some(path) = pending.pop() else { return Ok(()) };
            // It may have vanished, or belong to another user.
            let Ok(file) = open_path(&path) else { continue };
            let Ok(metadata) = file.metadata() else { continue };

            let target = self.target(&path);
            if metadata.is_symlink() {
                symlink(fs::read_link(&path)?, target)?;
            } else if metadata.is_file() {
                bind_file(&file, &target)?;
            } else if metadata.is_dir() {
                fs::create_dir(target)?;
                if self.mount_points.iter().any(|it| *it != path && it.starts_with(&path)) {
                    pending.extend(list(&path));
                } else {
                    self.add_overlay(&file, &path)?;
                }
            }
        }
        Err(io::Error::other("too many files lie beside mount points"))
    }

    fn add_overlay(&self, dir: &File, path: &Path) -> io::Result<()> {
        let layers = format!("lowerdir={}:{}", path_of(dir), path_of(&self.empty_layer));
        let flags = MsFlags::MS_RDONLY | MsFlags::MS_NODEV;
        match mount(NONE, &self.target(path), Some("overlay"), flags, Some(layers.as_str())) {
            Err(error) if self.working_dir.starts_with(path) => Err(error.into()),
            // Some file systems, such as FAT at `/boot/efi`, cannot be layers. They appear empty.
            _ => Ok(()),
        }
    }

    fn target(&self, path: &Path) -> PathBuf {
        self.root.join(path.strip_prefix("/").unwrap_or(path))
    }
}

fn read_mount_points() -> io::Result<Vec<PathBuf>> {
    const ESCAPES: [(&str, &str); 4] =
        [(r"\040", " "), (r"\011", "\t"), (r"\012", "\n"), (r"\134", r"\")];

    let table = fs::read("/proc/self/mounts")?;
    let mut paths = Vec::new();
    for line in String::from_utf8_lossy(&table).lines() {
        let mut path = line.split(' ').nth(1).unwrap_or_default().to_owned();
        for (escape, character) in ESCAPES {
            path = path.replace(escape, character);
        }
        paths.push(PathBuf::from(path));
    }
    Ok(paths)
}

/// Returns the entries of a directory, or nothing if it cannot be read.
fn list(dir: &Path) -> Vec<PathBuf> {
    fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path()).collect()
}

/// Pins a file without opening it, so that no socket can take its place before it is mounted.
fn open_path(path: &Path) -> io::Result<File> {
    let flags = OFlag::O_PATH | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC;
    Ok(File::from(open(path, flags, Mode::empty())?))
}

/// Returns a path that needs no escaping in the options of a mount.
fn path_of(file: &File) -> String {
    format!("/proc/self/fd/{}", file.as_raw_fd())
}

fn bind_file(file: &File, target: &Path) -> io::Result<()> {
    File::create(target)?;
    match mount(Some(path_of(file).as_str()), target, NONE, MsFlags::MS_BIND, NONE) {
        Ok(()) => make_read_only(target),
        // The file may have been removed meanwhile.
        Err(_) => fs::remove_file(target),
    }
}

fn make_read_only(target: &Path) -> io::Result<()> {
    // A user namespace cannot clear the restrictions that a mount has inherited.
    let current = statvfs(target)?.flags();
    let mut flags =
        MsFlags::MS_REMOUNT | MsFlags::MS_BIND | MsFlags::MS_RDONLY | MsFlags::MS_NOSUID;
    flags.set(MsFlags::MS_NODEV, current.contains(FsFlags::ST_NODEV));
    flags.set(MsFlags::MS_NOEXEC, current.contains(FsFlags::ST_NOEXEC));
    Ok(mount(NONE, target, NONE, flags, NONE)?)
}
