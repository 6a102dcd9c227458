//! The file that holds a snapshot, and the real calls that the other parts share.

use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};

use super::super::address_space::{HEAP, PAGE_BYTES};
use super::super::arch::{CLOSE, LSEEK, OPEN, PREAD, PWRITE, READLINK, SENDFILE, call};
use super::super::heap;
use super::super::state::{self, Shared};
use super::Result;

/// The limit on a machine's snapshot. A larger machine is booted for each run.
const IMAGE_BYTES_MAX: u64 = 1 << 30;
/// `O_WRONLY`, `O_CREAT` and `O_EXCL`.
const CREATE_FLAGS: u64 = 0xc1;
const PATH_BYTES_MAX: usize = 4_096;
/// The header holds the position and the length of the heap, and the address of [`Shared`].
const HEADER_BYTES: u64 = 24;
const EFAULT: i64 = -14;

/// A real descriptor, which is closed when it is dropped.
pub(super) struct Descriptor(pub(super) u64);

/// Saved bytes of a file or of memory.
pub(super) struct Extent {
    /// Their offset in the file, or their address.
    pub(super) start: u64,
    pub(super) length: u64,
    /// Their offset in the snapshot.
    pub(super) position: u64,
}

pub(super) struct ImageFile {
    file: Descriptor,
    length: u64,
}

/// Makes a real call that is expected to succeed.
pub(super) fn checked<const N: usize>(number: u64, args: [u64; N]) -> Result<u64> {
    match call(number, args) {
        error @ ..0 => Err(format!("cannot be copied: call {number} failed with error {}", -error)),
        result => Ok(result as u64),
    }
}

pub(super) fn c_string(path: &[u8]) -> Vec<u8> {
    [path, &[0]].concat()
}

pub(super) fn read_link(path: &[u8]) -> Result<Vec<u8>> {
    let mut target = vec![0; PATH_BYTES_MAX];
    let path = c_string(path);
    let args = [path.as_ptr() as u64, target.as_mut_ptr() as u64, target.len() as u64];
    Ok(target[..checked(READLINK, args)? as usize].to_vec())
}

/// Copies bytes between two files, each given as a descriptor and an offset.
pub(super) fn copy_range([from, mut offset]: [u64; 2], to: [u64; 2], length: u64) -> Result {
    checked(LSEEK, to)?;
    match checked(SENDFILE, [to[0], from, (&raw mut offset) as u64, length])? == length {
        true => Ok(()),
        false => Err("cannot be copied: the disk is full".into()),
    }
}

/// Overwrites the heap, and returns whether that succeeded.
///
/// # Safety
/// No allocation may be in use.
pub(super) unsafe fn read_heap(fd: u64) -> bool {
    let mut header = [0_u64; 3];
    call(PREAD, [fd, header.as_mut_ptr() as u64, HEADER_BYTES, 0]);
    let [position, length, shared] = header;
    let is_complete =
        length > 0 && call(PREAD, [fd, HEAP.start, length, position]) as u64 == length;
    if is_complete {
        // SAFETY: the same loader has saved the state at this address.
        unsafe { state::adopt(shared as *mut Shared) };
    }
    is_complete
}

impl Descriptor {
    pub(super) fn open(path: &[u8], flags: u64) -> Result<Self> {
        match call(OPEN, [c_string(path).as_ptr() as u64, flags, 0o600]) {
            ..0 => Err(format!("uses {}, which cannot be opened", String::from_utf8_lossy(path))),
            fd => Ok(Self(fd as u64)),
        }
    }

    /// Returns the number, and leaves the descriptor open.
    pub(super) fn leak(self) -> u64 {
        core::mem::ManuallyDrop::new(self).0
    }
}

impl Drop for Descriptor {
    fn drop(&mut self) {
        call(CLOSE, [self.0]);
    }
}

impl ImageFile {
    pub(super) fn create(path: &[u8]) -> Result<Self> {
        Ok(Self { file: Descriptor::open(path, CREATE_FLAGS)?, length: PAGE_BYTES })
    }

    fn reserve(&mut self, start: u64, length: u64) -> Result<Extent> {
        let position = self.length;
        self.length += length.next_multiple_of(PAGE_BYTES);
        if self.length > IMAGE_BYTES_MAX {
            return Err(format!("uses more than {} MiB of memory", IMAGE_BYTES_MAX >> 20));
        }
        Ok(Extent { start, length, position })
    }

    /// Saves memory. The result is shorter if the memory maps a file, and reaches beyond its end.
    pub(super) fn append_memory(&mut self, address: u64, length: u64) -> Result<Extent> {
        let extent = self.reserve(address, length)?;
        let mut done = 0;
        while done < length {
            let args = [self.file.0, address + done, length - done, extent.position + done];
            match call(PWRITE, args) {
                EFAULT => break,
                ..=0 => return Err("cannot be copied: the disk is full".into()),
                count => done += count as u64,
            }
        }
        Ok(Extent { length: done, ..extent })
    }

    pub(super) fn append_file(&mut self, fd: u64, offset: u64, length: u64) -> Result<Extent> {
        let extent = self.reserve(offset, length)?;
        copy_range([fd, offset], [self.file.0, extent.position], length).map(|()| extent)
    }

    /// Saves the heap, which describes everything else in the file.
    pub(super) fn finish(mut self, shared: &mut Shared) -> Result {
        // The kernel reads the heap behind the compiler's back, so no store may be pending.
        let shared = core::hint::black_box(core::ptr::from_mut(shared)) as u64;
        let Extent { position, length, .. } = self.append_memory(HEAP.start, heap::used_bytes())?;
        let header = [position, length, shared];
        checked(PWRITE, [self.file.0, header.as_ptr() as u64, HEADER_BYTES, 0]).map(drop)
    }
}
