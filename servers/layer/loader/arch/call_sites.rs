//! Identifies the place from which a program reads a clock, by following its frame pointers.

use core::sync::atomic::{AtomicU64, Ordering};

use super::{mix, read_memory, to_words};

/// The number of return addresses in a call site. The first few belong to the language's library.
const DEPTH: u64 = 5;
/// A larger frame is taken as a sign that the program has no frame pointers.
const FRAME_BYTES_MAX: u64 = 64 << 10;

/// The return address, and the stack and frame pointers with which a clock was last read.
pub(super) static LAST_CALLER: [AtomicU64; 3] = [const { AtomicU64::new(0) }; 3];

/// Returns the instruction, stack and frame pointers of the program's last clock reading, if the
/// thread with this stack pointer has made it. The loader's own frames cannot be unwound.
pub(crate) fn clock_caller(own_stack: u64) -> Option<[u64; 4]> {
    let [address, stack, frame] = LAST_CALLER.each_ref().map(|it| it.load(Ordering::Relaxed));
    (stack.wrapping_sub(own_stack) < FRAME_BYTES_MAX).then_some([address, stack, frame, 0])
}

/// Returns a hash of the innermost return addresses, and one of the sizes of their frames, if at
/// least two frames look valid.
pub(crate) fn call_site(mut frame: u64) -> Option<[u32; 2]> {
    let mut hashes = [0_u64; 2];
    let mut depth = 0;
    let mut bytes = [0; 16];
    while depth < DEPTH && frame > FRAME_BYTES_MAX && read_memory(frame, &mut bytes) {
        let [outer, return_address] = to_words(&bytes);
        if outer <= frame || outer - frame > FRAME_BYTES_MAX {
            break;
        }
        for (hash, word) in hashes.iter_mut().zip([return_address, outer - frame]) {
            *hash = mix(*hash, word);
        }
        frame = outer;
        depth += 1;
    }
    (depth >= 2).then_some(hashes.map(|hash| (hash >> 32) as u32))
}
