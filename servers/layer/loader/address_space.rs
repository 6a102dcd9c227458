//! Chooses the addresses of a program's memory, so that they depend only on the seed.

use core::ops::Range;

use squall_kernel::Args;

use super::arch::{MMAP, MREMAP, MUNMAP, call};
use super::state::Local;

pub(super) const PAGE_BYTES: u64 = 4_096;
/// The loader's executable, as `layout.ld` places it.
pub(super) const LOADER: Range<u64> = 0x7000_0000..0x7100_0000;
/// The program's `brk` heap.
const BREAK: Range<u64> = 0x4f00_0000_0000..0x5000_0000_0000;
/// Mappings without a given address. They are placed in ascending order, and freed addresses are
/// reused once these 16 TiB are exhausted.
const MAPPINGS: Range<u64> = 0x5000_0000_0000..0x6000_0000_0000;
/// The first thread's stack.
pub(super) const STACK: Range<u64> = 0x6000_0000_0000..0x6000_0080_0000;
/// The shared heap. The real kernel places the loader's first stack and its vDSO above it.
pub(super) const HEAP: Range<u64> = 0x6100_0000_0000..0x6101_0000_0000;

pub(super) const READ_WRITE: u64 = 3;
pub(super) const MAP_SHARED: u64 = 1;
pub(super) const MAP_PRIVATE: u64 = 2;
pub(super) const MAP_FIXED: u64 = 0x10;
pub(super) const MAP_ANONYMOUS: u64 = 0x20;
pub(super) const MAP_NORESERVE: u64 = 0x4000;
const MAP_32BIT: u64 = 0x40;
const MAP_FIXED_NOREPLACE: u64 = 0x10_0000;
const MREMAP_MAYMOVE: u64 = 1;
const MREMAP_FIXED: u64 = 2;
const ENOMEM: i64 = -12;
const EEXIST: i64 = -17;
/// No supported kernel maps memory above this by default.
const ADDRESS_MAX: u64 = 1 << 48;
/// The search for free addresses skips an occupied area in steps of this size.
const STEP_BYTES: u64 = 1 << 30;
/// This many attempts cover all of [`MAPPINGS`]. The call then fails with `ENOMEM`.
const ATTEMPTS_MAX: u64 = (MAPPINGS.end - MAPPINGS.start) / STEP_BYTES + 2;
/// The first mapping and the `brk` heap move by fewer than this many pages.
const RANDOM_PAGES: u64 = 1 << 24;

static NEXT_MAPPING: Local = Local::new(MAPPINGS.start);
static BREAK_END: Local = Local::new(BREAK.start);

/// Removes all of the program's memory.
pub(super) fn clear() {
    for range in [0..LOADER.start, LOADER.end..HEAP.start] {
        // SAFETY: these ranges hold only the program.
        unsafe { call(MUNMAP, [range.start, range.end - range.start]) };
    }
    NEXT_MAPPING.set(MAPPINGS.start);
    BREAK_END.set(BREAK.start);
}

/// Moves the start of the mappings and of the `brk` heap, as Linux's ASLR does. It uses the lower
/// 48 bits of `layout`.
pub(super) fn randomize(layout: u64) {
    NEXT_MAPPING.set(MAPPINGS.start + layout % RANDOM_PAGES * PAGE_BYTES);
    BREAK_END.set(BREAK.start + layout / RANDOM_PAGES % RANDOM_PAGES * PAGE_BYTES);
}

/// Returns the address of the next mapping, and the end of the `brk` heap.
pub(super) fn cursors() -> [u64; 2] {
    [NEXT_MAPPING.get(), BREAK_END.get()]
}

pub(super) fn set_cursors([next_mapping, break_end]: [u64; 2]) {
    NEXT_MAPPING.set(next_mapping);
    BREAK_END.set(break_end);
}

pub(super) fn map_exactly(range: Range<u64>, protection: u64, flags: u64) -> Result<(), i64> {
    let (length, flags) = (range.end - range.start, flags | MAP_FIXED_NOREPLACE);
    assert!(flags & MAP_FIXED == 0, "no mapping is replaced");

    // SAFETY: the call fails if the range is in use.
    match unsafe { call(MMAP, [range.start, length, protection, flags, u64::MAX, 0]) } {
        error @ ..0 => Err(error),
        _ => Ok(()),
    }
}

/// Returns whether a range overlaps the loader or its heap.
pub(super) fn is_reserved(start: u64, length: u64) -> bool {
    [LOADER, HEAP].iter().any(|own| start < own.end && own.start < start.saturating_add(length))
}

pub(super) fn refuse_reserved() -> ! {
    super::die("maps memory over the addresses of the system-call layer, as sanitizers do")
}

/// Does what `mmap` does.
pub(super) fn map([hint, length, protection, flags, fd, offset]: Args) -> i64 {
    let at = |address, more| {
        // SAFETY: only `MAP_FIXED` replaces a mapping, and its range is checked below.
        unsafe { call(MMAP, [address, length, protection, flags | more, fd, offset]) }
    };
    let is_free = |start: u64| {
        let overlaps = |range: Range<u64>| start < range.end && range.start < start + length;
        !overlaps(LOADER) && !overlaps(BREAK) && !overlaps(STACK.start..u64::MAX)
    };
    if flags & MAP_FIXED != 0 && is_reserved(hint, length) {
        refuse_reserved();
    } else if length > MAPPINGS.end - MAPPINGS.start || flags & MAP_32BIT != 0 || hint > ADDRESS_MAX
    {
        return ENOMEM;
    } else if flags & (MAP_FIXED | MAP_FIXED_NOREPLACE) != 0 {
        return if is_reserved(hint, length) { EEXIST } else { at(hint, 0) };
    }
    let hint = hint - hint % PAGE_BYTES;
    if hint != 0
        && is_free(hint)
        && let address @ 0.. = at(hint, MAP_FIXED_NOREPLACE)
    {
        return address;
    }
    for _ in 0..ATTEMPTS_MAX {
        let start = NEXT_MAPPING.get();
        let end = start + length.next_multiple_of(PAGE_BYTES);
        if end > MAPPINGS.end {
            NEXT_MAPPING.set(MAPPINGS.start);
            continue;
        }
        match at(start, MAP_FIXED_NOREPLACE) {
            EEXIST => NEXT_MAPPING.set((start + 1).next_multiple_of(STEP_BYTES)),
            result => {
                NEXT_MAPPING.set(if result < 0 { start } else { end });
                return result;
            }
        }
    }
    ENOMEM
}

/// Does what `mremap` does.
pub(super) fn remap([old, old_length, length, flags, target, _]: Args) -> i64 {
    if is_reserved(old, old_length) || flags & MREMAP_FIXED != 0 && is_reserved(target, length) {
        refuse_reserved();
    }

    // SAFETY: the old range is the program's, and so is any target.
    let remap_to =
        |flags, target| unsafe { call(MREMAP, [old, old_length, length, flags, target]) };
    if flags != MREMAP_MAYMOVE {
        return remap_to(flags, target);
    }
    match remap_to(0, 0) {
        ENOMEM => match map([0, length, 0, MAP_PRIVATE | MAP_ANONYMOUS, u64::MAX, 0]) {
            error @ ..0 => error,
            new => remap_to(flags | MREMAP_FIXED, new as u64),
        },
        result => {
            let end = old + length.next_multiple_of(PAGE_BYTES);
            if result >= 0 && MAPPINGS.contains(&old) {
                NEXT_MAPPING.set(NEXT_MAPPING.get().max(end));
            }
            result
        }
    }
}

/// Does what `brk` does.
pub(super) fn move_break(wanted: u64) -> i64 {
    if BREAK.contains(&wanted) {
        let [old, new] = [BREAK_END.get(), wanted].map(|end| end.next_multiple_of(PAGE_BYTES));
        if new < old {
            // SAFETY: the `brk` heap belongs to the program.
            unsafe { call(MUNMAP, [new, old - new]) };
        }
        if new <= old || map_exactly(old..new, READ_WRITE, MAP_PRIVATE | MAP_ANONYMOUS).is_ok() {
            BREAK_END.set(wanted);
        }
    }
    BREAK_END.get().cast_signed()
}
