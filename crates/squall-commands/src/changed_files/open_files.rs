//! Finds the files that processes have open, mapped or locked; see `proc(5)`.
//!
//! Of another user's processes, only the locks are visible.

use std::collections::BTreeMap;
use std::fs::{self, Metadata};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// A process with more generations above it does not count as one of squall's own.
const GENERATIONS_MAX: usize = 16;
/// The link in `/proc/PID/fd` has this permission if its descriptor allows writing.
const OWNER_WRITE: u32 = 0o200;

/// The uses of files at one moment, by inode number.
#[derive(Default)]
pub(super) struct OpenFiles(BTreeMap<u64, Vec<FileUse>>);

struct FileUse {
    /// The lock of an open file description belongs to no process.
    pid: Option<u32>,
    device: u64,
    /// The path of a mapping. On Btrfs and overlays, its device differs from that of `stat`.
    path: Option<PathBuf>,
    may_write: bool,
}

impl OpenFiles {
    pub(super) fn scan() -> Self {
        let mut files = Self::default();
        for entry in fs::read_dir("/proc").into_iter().flatten().flatten() {
            let Ok(pid) = entry.file_name().to_string_lossy().parse::<u32>() else { continue };
            for link in fs::read_dir(entry.path().join("fd")).into_iter().flatten().flatten() {
                files.add(read_descriptor(pid, &link.path()));
            }

            let maps = fs::read(entry.path().join("maps")).unwrap_or_default();
            for line in String::from_utf8_lossy(&maps).lines() {
                files.add(read_mapping(pid, line));
            }
        }

        for line in fs::read_to_string("/proc/locks").unwrap_or_default().lines() {
            files.add(read_lock(line));
        }
        files
    }

    /// Describes a process that uses a file, if there is one.
    pub(super) fn find_user(
        &self,
        path: &Path,
        file: &Metadata,
        ignores_readers: bool,
    ) -> Option<String> {
        let uses = self.0.get(&file.ino())?.iter();
        let mut uses =
            uses.filter(|it| it.device == file.dev() || it.path.as_deref() == Some(path));

        // squall's own processes have finished reading, but its output may be redirected here.
        let found =
            uses.find(|it| it.may_write || !(ignores_readers || it.pid.is_some_and(is_own)))?;
        let Some(pid) = found.pid else { return Some("another process".to_owned()) };
        Some(match fs::read_to_string(format!("/proc/{pid}/comm")) {
            Ok(name) => format!("process {pid} ({})", name.trim_end()),
            Err(_) => format!("process {pid}"),
        })
    }

    fn add(&mut self, found: Option<(u64, FileUse)>) {
        if let Some((inode, file_use)) = found {
            self.0.entry(inode).or_default().push(file_use);
        }
    }
}

fn read_descriptor(pid: u32, link: &Path) -> Option<(u64, FileUse)> {
    let file = link.metadata().ok()?;
    let may_write = link.symlink_metadata().ok()?.mode() & OWNER_WRITE != 0;
    Some((file.ino(), FileUse { pid: Some(pid), device: file.dev(), path: None, may_write }))
}

/// Reads a line such as `7f00-7f08 rw-s 00000000 fe:00 1234 /app/db-shm`.
fn read_mapping(pid: u32, line: &str) -> Option<(u64, FileUse)> {
    let path = Some(PathBuf::from(&line[line.find('/')?..]));
    let fields = Vec::from_iter(line.split_whitespace());
    let [_, access, _, device, inode, ..] = fields[..] else { return None };

    let may_write = access.contains('w') && access.ends_with('s');
    let device = device_number(device)?;
    Some((inode.parse().ok()?, FileUse { pid: Some(pid), device, path, may_write }))
}

/// Reads a line such as `1: POSIX ADVISORY READ 77 fe:00:1234 128 128`.
fn read_lock(line: &str) -> Option<(u64, FileUse)> {
    let fields = Vec::from_iter(line.split_whitespace());
    let [.., access, pid, file, _, _] = fields[..] else { return None };
    let (device, inode) = file.rsplit_once(':')?;

    let may_write = access == "WRITE";
    let device = device_number(device)?;
    Some((inode.parse().ok()?, FileUse { pid: pid.parse().ok(), device, path: None, may_write }))
}

/// Converts `major:minor` as Linux's `makedev(3)` does.
fn device_number(text: &str) -> Option<u64> {
    let (major, minor) = text.split_once(':')?;
    let major = u64::from_str_radix(major, 16).ok()?;
    let minor = u64::from_str_radix(minor, 16).ok()?;
    Some((major << 8) | (minor & 0xff) | ((minor & !0xff) << 12))
}

/// Returns whether a process is this one or its descendant.
fn is_own(pid: u32) -> bool {
    let parent = |pid: &u32| -> Option<u32> {
        let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
        status.lines().find_map(|line| line.strip_prefix("PPid:"))?.trim().parse().ok()
    };
    let mut ancestors = std::iter::successors(Some(pid), parent).take(GENERATIONS_MAX);
    ancestors.any(|it| it == std::process::id())
}
