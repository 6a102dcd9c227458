//! Safe forms of the real system calls that the loader makes for itself.
//!
//! A result is that of the call: a negated error number if it has failed.

use alloc::vec;
use alloc::vec::Vec;
use core::ffi::CStr;
use core::sync::atomic::AtomicU32;

use super::arch::{
    FCNTL, FSTAT, FUTEX, GETCWD, MEMFD_CREATE, OPENAT, PRCTL, PREAD64, PWRITE64, READ, READLINKAT,
    SENDFILE, WAIT4, WRITE, call,
};

const PATH_BYTES_MAX: usize = 4_096;
const AT_FDCWD: u64 = (-100_i64).cast_unsigned();
const F_DUPFD: u64 = 0;
const F_GETFL: u64 = 3;
const FUTEX_WAIT: u64 = 0;
const FUTEX_WAKE: u64 = 1;
const PR_SET_NAME: u64 = 15;
const PR_GET_NAME: u64 = 16;

fn c_string(text: &[u8]) -> Vec<u8> {
    [text, &[0]].concat()
}

/// A new file is private to the user.
pub(super) fn open(path: &[u8], flags: u64) -> i64 {
    let path = c_string(path);
    // SAFETY: the call only reads the path, which ends with a zero.
    unsafe { call(OPENAT, [AT_FDCWD, path.as_ptr() as u64, flags, 0o600]) }
}

pub(super) fn create_memory_file(name: &CStr) -> i64 {
    // SAFETY: the call only reads the name.
    unsafe { call(MEMFD_CREATE, [name.as_ptr() as u64, 0]) }
}

pub(super) fn read(fd: u64, buffer: &mut [u8]) -> i64 {
    // SAFETY: the buffer is passed with its length.
    unsafe { call(READ, [fd, buffer.as_mut_ptr() as u64, buffer.len() as u64]) }
}

/// Reads into the spare capacity of a vector.
pub(super) fn read_more(fd: u64, bytes: &mut Vec<u8>) -> i64 {
    let room = bytes.spare_capacity_mut();
    // SAFETY: the spare capacity is passed with its length.
    let count = unsafe { call(READ, [fd, room.as_mut_ptr() as u64, room.len() as u64]) };
    // SAFETY: the kernel has written this many bytes there.
    unsafe { bytes.set_len(bytes.len() + count.max(0) as usize) };
    count
}

/// Fills a buffer from an offset in a file. Returns `false` if the file ends first.
pub(super) fn read_exact_at(fd: u64, buffer: &mut [u8], offset: u64) -> bool {
    // SAFETY: the buffer is passed with its length.
    unsafe { read_exact_into(fd, buffer.as_mut_ptr() as u64, buffer.len() as u64, offset) }
}

/// Like [`read_exact_at`], for memory that is given by its address.
///
/// # Safety
/// No reference to that memory may be in use.
pub(super) unsafe fn read_exact_into(fd: u64, address: u64, length: u64, offset: u64) -> bool {
    let mut done = 0;
    while done < length {
        // SAFETY: the range lies within the one that the caller vouches for.
        match unsafe { call(PREAD64, [fd, address + done, length - done, offset + done]) } {
            ..=0 => return false,
            count => done += count as u64,
        }
    }
    true
}

pub(super) fn write(fd: u64, bytes: &[u8]) -> i64 {
    // SAFETY: the call only reads memory.
    unsafe { call(WRITE, [fd, bytes.as_ptr() as u64, bytes.len() as u64]) }
}

/// Writes any memory to an offset in a file. The kernel checks the address.
pub(super) fn write_memory_at(fd: u64, address: u64, length: u64, offset: u64) -> i64 {
    // SAFETY: the call only reads memory.
    unsafe { call(PWRITE64, [fd, address, length, offset]) }
}

/// Copies from an offset in one file to the position of another.
pub(super) fn send_file(to: u64, from: u64, mut offset: u64, length: u64) -> i64 {
    // SAFETY: the call updates only the offset.
    unsafe { call(SENDFILE, [to, from, (&raw mut offset) as u64, length]) }
}

/// Returns a descriptor's `struct stat`.
pub(super) fn stat(fd: u64) -> [u8; 256] {
    let mut bytes = [0; 256];
    // SAFETY: the structure is smaller than the buffer.
    unsafe { call(FSTAT, [fd, bytes.as_mut_ptr() as u64]) };
    bytes
}

pub(super) fn status_flags(fd: u64) -> i64 {
    // SAFETY: this command takes no address.
    unsafe { call(FCNTL, [fd, F_GETFL]) }
}

/// Duplicates a descriptor under the first free number from `lowest` on.
pub(super) fn duplicate(fd: u64, lowest: u64) -> i64 {
    // SAFETY: this command takes no address.
    unsafe { call(FCNTL, [fd, F_DUPFD, lowest]) }
}

pub(super) fn read_link(path: &[u8]) -> Result<Vec<u8>, i64> {
    let path = c_string(path);
    let mut target = vec![0; PATH_BYTES_MAX];
    let args = [AT_FDCWD, path.as_ptr() as u64, target.as_mut_ptr() as u64, target.len() as u64];
    // SAFETY: the path ends with a zero, and the buffer is passed with its length.
    let length = unsafe { call(READLINKAT, args) };
    target.truncate(usize::try_from(length).map_err(|_| length)?);
    Ok(target)
}

/// Returns the working directory, or nothing if it has been removed.
pub(super) fn current_dir() -> Vec<u8> {
    let mut path = vec![0; PATH_BYTES_MAX];
    // SAFETY: the buffer is passed with its length.
    let length = unsafe { call(GETCWD, [path.as_mut_ptr() as u64, path.len() as u64]) };
    path.truncate(length.max(1) as usize - 1);
    path
}

pub(super) fn process_name() -> [u8; 16] {
    let mut name = [0; 16];
    // SAFETY: a name has 16 bytes.
    unsafe { call(PRCTL, [PR_GET_NAME, name.as_mut_ptr() as u64]) };
    name
}

/// The kernel keeps the first 15 bytes of the name.
pub(super) fn set_process_name(name: &[u8]) {
    let name = c_string(name);
    // SAFETY: the call only reads the name, which ends with a zero.
    unsafe { call(PRCTL, [PR_SET_NAME, name.as_ptr() as u64]) };
}

/// Waits for a child. Returns the call's result and the child's status.
pub(super) fn wait(child: u64, options: u64) -> (i64, u32) {
    let mut status = 0;
    // SAFETY: the call writes only the status.
    let result = unsafe { call(WAIT4, [child, (&raw mut status) as u64, options, 0]) };
    (result, status)
}

/// Waits while a futex is 0, for at most a `timespec`.
pub(super) fn wait_for_futex(futex: &AtomicU32, timeout: Option<&[u64; 2]>) -> i64 {
    let timeout = timeout.map_or(0, |it| it.as_ptr() as u64);
    // SAFETY: the call only reads the futex and the timeout.
    unsafe { call(FUTEX, [futex.as_ptr() as u64, FUTEX_WAIT, 0, timeout]) }
}

pub(super) fn wake_futex(futex: &AtomicU32) {
    // SAFETY: the call does not access memory.
    unsafe { call(FUTEX, [futex.as_ptr() as u64, FUTEX_WAKE, 1]) };
}
