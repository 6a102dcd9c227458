//! The heap that all processes of a machine share: one free list for each power of two.

use core::alloc::{GlobalAlloc, Layout};

use super::address_space::{self, HEAP, MAP_ANONYMOUS, MAP_NORESERVE, MAP_SHARED, READ_WRITE};

const SMALLEST_BYTES: usize = 16;
const PAGE_BYTES: usize = 4_096;

/// The start of the heap. A new mapping, which is all zeros, is a valid empty heap.
#[repr(C)]
struct Header {
    /// The bytes after the first page that have been handed out.
    used: usize,
    /// The first free block of each size. A free block starts with the address of the next.
    free: [*mut u8; 64],
}

pub(crate) struct SharedHeap;

/// Creates the heap. Returns whether that succeeded.
pub(super) fn map() -> bool {
    let flags = MAP_SHARED | MAP_ANONYMOUS | MAP_NORESERVE;
    address_space::map_exactly(HEAP, READ_WRITE, flags).is_ok()
}

/// Returns the length of the part of the heap that has ever been used.
pub(super) fn used_bytes() -> u64 {
    // SAFETY: the heap is mapped, and only the calling process runs.
    (PAGE_BYTES + unsafe { (*(HEAP.start as *const Header)).used }) as u64
}

fn block_bytes(layout: Layout) -> usize {
    layout.size().max(layout.align()).max(SMALLEST_BYTES).next_power_of_two()
}

// SAFETY: a block is aligned to its size or to a page, and is either in use or in one free list.
// Only the process that holds the baton allocates, and no signal handler that interrupts it does.
unsafe impl GlobalAlloc for SharedHeap {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the heap is mapped before the first allocation, and access is exclusive.
        let (header, size) = (unsafe { &mut *(HEAP.start as *mut Header) }, block_bytes(layout));
        let list = &mut header.free[size.trailing_zeros() as usize];
        if !list.is_null() {
            // SAFETY: `dealloc` has stored the next block there.
            return core::mem::replace(list, unsafe { *list.cast::<*mut u8>() });
        }
        let offset = header.used.next_multiple_of(size.min(PAGE_BYTES));
        let start = HEAP.start as usize + PAGE_BYTES + offset;
        if size > HEAP.end as usize - start || layout.align() > PAGE_BYTES {
            return core::ptr::null_mut();
        }
        header.used = offset + size;
        start as *mut u8
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        // SAFETY: as in `alloc`. The block is no longer in use, and can hold a pointer.
        unsafe {
            let header = &mut *(HEAP.start as *mut Header);
            let list = &mut header.free[block_bytes(layout).trailing_zeros() as usize];
            *block.cast::<*mut u8>() = core::mem::replace(list, block);
        }
    }
}
