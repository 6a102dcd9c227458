//! The file that holds a snapshot, and the real calls that the other parts share.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::super::address_space::{HEAP, PAGE_BYTES};
use super::super::arch::{CLOSE, LSEEK, plain_call};
use super::super::state::{self, Shared};
use super::super::{heap, system};
use super::Result;

/// The limit on a machine's snapshot. A larger machine is booted for each run.
const IMAGE_BYTES_MAX: u64 = 1 << 30;
/// `O_WRONLY`, `O_CREAT` and `O_EXCL`.
const CREATE_FLAGS: u64 = 0xc1;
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

/// Returns the result of a real call that is expected to succeed.
pub(super) fn checked(result: i64) -> Result<u64> {
    u64::try_from(result).map_err(|_| describe_error(result))
}

fn describe_error(result: i64) -> String {
    format!("cannot be copied: a system call failed with error {}", -result)
}

pub(super) fn read_link(path: &[u8]) -> Result<Vec<u8>> {
    system::read_link(path).map_err(describe_error)
}

/// Copies bytes between two files, each given as a descriptor and an offset.
pub(super) fn copy_range([from, offset]: [u64; 2], to: [u64; 2], length: u64) -> Result {
    checked(plain_call(LSEEK, to))?;
    match checked(system::send_file(to[0], from, offset, length))? == length {
        true => Ok(()),
        false => Err("cannot be copied: the disk is full".into()),
    }
}

/// Overwrites the heap, and returns whether that succeeded.
///
/// # Safety
/// No allocation may be in use.
pub(super) unsafe fn read_heap(fd: u64) -> bool {
    let mut header = [[0; 8]; 3];
    let has_header = system::read_exact_at(fd, header.as_flattened_mut(), 0);
    let [position, length, shared] = header.map(u64::from_le_bytes);
    if !has_header || !(1..=HEAP.end - HEAP.start).contains(&length) {
        return false;
    }

    // SAFETY: the range lies within the heap, which is not in use.
    let is_complete = unsafe { system::read_exact_into(fd, HEAP.start, length, position) };
    if is_complete {
        // SAFETY: the same loader has saved the state at this address.
        unsafe { state::adopt(shared as *mut Shared) };
    }
    is_complete
}

impl Descriptor {
    pub(super) fn open(path: &[u8], flags: u64) -> Result<Self> {
        match system::open(path, flags) {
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
        plain_call(CLOSE, [self.0]);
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
            let position = extent.position + done;
            match system::write_memory_at(self.file.0, address + done, length - done, position) {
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
        let address = header.as_ptr() as u64;
        match checked(system::write_memory_at(self.file.0, address, HEADER_BYTES, 0))? {
            HEADER_BYTES => Ok(()),
            _ => Err("cannot be copied: the disk is full".into()),
        }
    }
}
