//! Breakpoints at `lock cmpxchg` and `lock xadd`.
//!
//! A breakpoint replaces only the prefix. One thread runs at a time, so the rest of the instruction
//! is atomic without it, and the thread simply continues there. The bytes are matched without a
//! disassembler, so squall repeats a test's failure with only the breakpoints that were hit.

use super::super::{SignalFrame, read_memory, write_memory};
use super::frame::RSP;

const LOCK: u8 = 0xf0;
const INT3: u8 = 0xcc;
/// The prefix, a REX prefix, the opcode and the ModR/M byte.
pub(crate) const PATTERN_BYTES: usize = 5;
/// The stacks of all threads have at least this alignment.
const STACK_ALIGNMENT: u64 = 2_048;

fn is_atomic(code: &[u8], prefix: u8) -> bool {
    let ([first, 0x40..=0x4f, rest @ ..] | [first, rest @ ..]) = code else { return false };
    *first == prefix && matches!(rest, [0x0f, 0xb0 | 0xb1 | 0xc1, ..0xc0, ..])
}

fn read_atomic(address: u64, prefix: u8) -> Option<[u8; PATTERN_BYTES]> {
    let mut code = [0; PATTERN_BYTES];
    (read_memory(address, &mut code) && is_atomic(&code, prefix)).then_some(code)
}

/// Reports the offset of each atomic instruction without a breakpoint.
pub(crate) fn find(code: &[u8], report: &mut dyn FnMut(usize)) {
    const BLOCK_BYTES: usize = 32;

    for (index, block) in code.chunks(BLOCK_BYTES).enumerate() {
        // Without an early exit, this loop is vectorized.
        if block.iter().fold(false, |has_prefix, byte| has_prefix | (*byte == LOCK)) {
            let offsets = (index * BLOCK_BYTES..).take(block.len());
            offsets
                .filter(|at| code[*at] == LOCK && is_atomic(&code[*at..], LOCK))
                .for_each(&mut *report);
        }
    }
}

pub(crate) fn set_breakpoint(address: u64) {
    if read_atomic(address, LOCK).is_some() {
        write_memory(address, &[INT3]);
    }
}

pub(crate) fn remove_breakpoint(address: u64) {
    write_memory(address, &[LOCK]);
}

/// If a trap comes from such a breakpoint, returns its address and a hash of the caller's place.
pub(crate) fn identify(frame: &mut SignalFrame) -> Option<(u64, u32)> {
    let address = frame.instruction().wrapping_sub(1);
    let [_, code @ .., _] = read_atomic(address, INT3)?;
    // All callers of a lock share its instruction, but their stacks have different depths.
    let depth = frame.registers[RSP] % STACK_ALIGNMENT / 8;
    Some((address, u32::from_le_bytes([depth as u8, code[0], code[1], code[2]])))
}
