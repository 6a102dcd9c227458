//! The free space of a directory's file system, and the reserve for when it runs out.

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use rustix::io::Errno;
use squall_node::mix;

use crate::device::SECTOR_BYTES;

/// A ballast file that is deleted when the disk fills up. The node can then still write the votes,
/// short entries and small snapshots that it needs to free space.
const SPARE_FILE: &str = "SPARE";
pub(crate) const SPARE_BYTES: u64 = 4 << 20;
/// A file that exists only briefly, while a directory is being opened.
const PROBE_FILE: &str = ".probe";

/// The spare file of a directory.
#[derive(Debug)]
pub(crate) struct Spare {
    path: PathBuf,
    is_allocated: AtomicBool,
    /// Whether writes to a preallocated range are certain to find space.
    pub(crate) can_preallocate: bool,
}

impl Spare {
    /// Allocates the file if there is enough space.
    pub(crate) fn new(directory: &Path) -> Self {
        let path = directory.join(SPARE_FILE);
        let can_preallocate = can_preallocate(directory);
        let spare = Self { path, is_allocated: AtomicBool::new(false), can_preallocate };
        spare.allocate(available_bytes(directory));
        spare
    }

    pub(crate) fn is_allocated(&self) -> bool {
        self.is_allocated.load(Ordering::Relaxed)
    }

    /// Allocates the file, unless that takes more than the `available` bytes.
    pub(crate) fn allocate(&self, available: u64) {
        let held = fs::metadata(&self.path).map_or(0, |it| allocated_bytes(&it));
        let is_allocated = available.saturating_add(held) >= SPARE_BYTES && self.fill().is_ok();
        self.is_allocated.store(is_allocated, Ordering::Relaxed);
        if !is_allocated {
            self.release();
        }
    }

    fn fill(&self) -> io::Result<()> {
        let file = OpenOptions::new().write(true).create(true).truncate(false).open(&self.path)?;
        preallocate_range(&file, 0, SPARE_BYTES, false)?;
        if allocated_bytes(&file.metadata()?) >= SPARE_BYTES {
            return Ok(());
        }
        // Zeros would take no space on a file system that compresses.
        let noise: Vec<u8> = (0..SPARE_BYTES / 8).flat_map(|n| mix(n).to_le_bytes()).collect();
        file.write_all_at(&noise, 0)
    }

    /// Deletes the file, and returns whether it existed.
    pub(crate) fn release(&self) -> bool {
        self.is_allocated.store(false, Ordering::Relaxed);
        fs::remove_file(&self.path).is_ok()
    }
}

/// Returns whether preallocating a new file takes space. If there is no inode to find out, that is
/// not relied on.
fn can_preallocate(directory: &Path) -> bool {
    let path = directory.join(PROBE_FILE);
    let Ok(file) = File::create(&path) else { return false };
    let can_preallocate = !is_copy_on_write(&file)
        && match preallocate_range(&file, 0, SECTOR_BYTES, false) {
            Ok(()) => file.metadata().is_ok_and(|it| allocated_bytes(&it) >= SECTOR_BYTES),
            Err(error) => is_out_of_space(&error),
        };
    drop(file);
    fs::remove_file(&path).is_ok() && can_preallocate
}

fn allocated_bytes(metadata: &fs::Metadata) -> u64 {
    metadata.blocks() * 512
}

/// Returns the free space on a directory's file system, or `u64::MAX` if it reports none.
pub(crate) fn available_bytes(directory: &Path) -> u64 {
    match rustix::fs::statvfs(directory) {
        Ok(stats) if stats.f_blocks > 0 => stats.f_bavail.saturating_mul(stats.f_frsize),
        _ => u64::MAX,
    }
}

/// Returns whether a call failed for lack of blocks or inodes.
pub(crate) fn is_out_of_space(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded)
}

pub(crate) fn is_out_of_descriptors(error: &io::Error) -> bool {
    matches!(Errno::from_io_error(error), Some(Errno::MFILE | Errno::NFILE))
}

/// Preallocates a range of a file, or does nothing if the file system does not support that.
///
/// The file's length changes only if `grows` is set. Logs set it because they may end in zeros, and
/// a sync is a third faster if the length is unchanged.
#[cfg(target_os = "linux")]
pub(crate) fn preallocate_range(file: &File, from: u64, upto: u64, grows: bool) -> io::Result<()> {
    use rustix::fs::{FallocateFlags, fallocate};
    let flags = if grows { FallocateFlags::empty() } else { FallocateFlags::KEEP_SIZE };
    match fallocate(file, flags, from, upto - from) {
        Err(Errno::OPNOTSUPP | Errno::NOSYS) => Ok(()),
        outcome => outcome.map_err(io::Error::from),
    }
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn preallocate_range(_: &File, _from: u64, _upto: u64, _grows: bool) -> io::Result<()> {
    Ok(())
}

/// Returns whether rewriting a block of a file takes new space.
#[cfg(target_os = "linux")]
fn is_copy_on_write(file: &File) -> bool {
    /// The magic numbers of Btrfs, ZFS and bcachefs.
    const TYPES: [i128; 3] = [0x9123_683e, 0x2fc1_2fc1, 0xca45_1a4e];
    rustix::fs::fstatfs(file).is_ok_and(|it| TYPES.contains(&(i128::from(it.f_type) & 0xffff_ffff)))
}

#[cfg(not(target_os = "linux"))]
const fn is_copy_on_write(_: &File) -> bool {
    true
}
