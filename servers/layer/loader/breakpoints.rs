//! Searches a process's code for atomic instructions; see `switches.rs` in `squall-kernel`.

use alloc::vec;
use alloc::vec::Vec;
use core::ops::Range;

use super::address_space::{HEAP, is_reserved};
use super::arch::{self, MPROTECT, atomics, call};
use super::system;

const READ_WRITE_EXECUTE: u64 = 7;
/// A larger mapping is not searched.
const CODE_BYTES_MAX: u64 = 256 << 20;
const CHUNK_BYTES: usize = 32 << 10;

pub(super) fn memory_map() -> Vec<u8> {
    let mut text = Vec::new();
    let Ok(fd) = u64::try_from(system::open(b"/proc/self/maps", 0)) else { return text };
    let mut buffer = vec![0; CHUNK_BYTES];
    while let count @ 1.. = system::read(fd, &mut buffer) {
        text.extend(&buffer[..count as usize]);
    }
    arch::plain_call(arch::CLOSE, [fd]);
    text
}

/// Returns the addresses in a line of the map, if they hold code that needs a search.
fn parse_code(line: &[u8]) -> Option<Range<u64>> {
    let mut fields = line.split(|byte| *byte == b' ');
    let (start, end) = str::from_utf8(fields.next()?).ok()?.split_once('-')?;
    let addresses = u64::from_str_radix(start, 16).ok()?..u64::from_str_radix(end, 16).ok()?;

    // A file's code stays writable once it has been searched. A JIT compiler's code can grow.
    let wanted = if line.contains(&b'/') { b"r-xp" } else { b"rwxp" };
    (fields.next()? == wanted && addresses.end <= HEAP.start).then_some(addresses)
}

pub(super) fn set_all(allowed: Option<&[u64]>) {
    let mut buffer = vec![0; CHUNK_BYTES + atomics::PATTERN_BYTES];
    for code in memory_map().split(|byte| *byte == b'\n').filter_map(parse_code) {
        let length = code.end - code.start;
        if length > CODE_BYTES_MAX || is_reserved(code.start, length) {
            continue;
        }
        // SAFETY: the range belongs to the program, and only gains a permission.
        unsafe { call(MPROTECT, [code.start, length, READ_WRITE_EXECUTE]) };

        for start in code.clone().step_by(CHUNK_BYTES) {
            let size = buffer.len().min((code.end - start) as usize);
            if !arch::read_memory(start, &mut buffer[..size]) {
                break;
            }
            atomics::find(&buffer[..size], &mut |offset| {
                let address = start + offset as u64;
                if allowed.is_none_or(|list| list.binary_search(&address).is_ok()) {
                    atomics::set_breakpoint(address);
                }
            });
        }
    }
}
