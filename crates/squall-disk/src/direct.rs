//! Writes that bypass the page cache, which makes a small synced write about a third faster.

use std::fs::File;
use std::io;
use std::path::Path;

use crate::sync::write_all_at;

/// The alignment of a direct write's offset, length and buffer.
pub(crate) const BLOCK_BYTES: usize = 4 << 10;

/// Opens a file for direct writes, if its file system supports them. Zeroes its first block.
#[cfg(target_os = "linux")]
pub(crate) fn open(path: &Path) -> Option<File> {
    use rustix::fs::{Mode, OFlags};
    let flags = OFlags::WRONLY | OFlags::DIRECT | OFlags::CLOEXEC;
    let file = File::from(rustix::fs::open(path, flags, Mode::empty()).ok()?);
    write(&file, 0, &[0]).ok().map(|()| file)
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn open(_path: &Path) -> Option<File> {
    None
}

/// Writes whole blocks at an aligned offset, padding the last one with zeros.
pub(crate) fn write(file: &File, offset: u64, bytes: &[u8]) -> io::Result<()> {
    let length = bytes.len().next_multiple_of(BLOCK_BYTES);
    let mut buffer = Vec::<u8>::with_capacity(length + BLOCK_BYTES);
    let start = buffer.as_ptr().addr().wrapping_neg() % BLOCK_BYTES;
    buffer.resize(start, 0);
    buffer.extend_from_slice(bytes);
    buffer.resize(start + length, 0);
    write_all_at(file, offset, &buffer[start..])
}
