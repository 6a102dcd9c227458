//! Breakpoints before `cas` and `ldadd`.
//!
//! Constants often share a mapping with the code, and any word among them could look like an atomic
//! instruction. So only two longer idioms are matched. A breakpoint replaces the idiom's first
//! instruction, which is encoded in its operand, and emulated:
//!
//! - `cbz w16, +12` in the outline atomics of GCC, Clang and Rust;
//! - the copy of the expected value with which Go and the JVM begin a compare-and-swap.

use core::arch::asm;

use super::super::write_memory;
use super::frame::{PC, SP};
use super::{BRK, INSTRUCTION_BYTES, SignalFrame, read_instruction};

pub(crate) const PATTERN_BYTES: usize = 8;
/// The stacks of all threads have at least this alignment.
const STACK_ALIGNMENT: u64 = 2_048;

const SKIP_WITHOUT_ATOMICS: u32 = 0x3400_0070;
const SKIP_BREAKPOINT: u32 = BRK | 0x5300 << 5;
/// `mov` between 64-bit registers, and `sxtw`. The destination starts at bit 0.
const MOVE: u32 = 0xaa00_03e0;
const EXTEND: u32 = 0x9340_7c00;
/// The low bits of their operands are the source.
const MOVE_BREAKPOINT: u32 = BRK | 0x5320 << 5;
const EXTEND_BREAKPOINT: u32 = BRK | 0x5340 << 5;

/// Returns the first instruction of an idiom and its breakpoint, if `first` is either of them.
fn match_idiom(first: u32, atomic: u32) -> Option<[u32; 2]> {
    let is_cas = atomic & 0x3fa0_7c00 == 0x08a0_7c00;
    let is_ldadd = atomic & 0x3f20_fc00 == 0x3820_0000;
    if matches!(first, SKIP_WITHOUT_ATOMICS | SKIP_BREAKPOINT) {
        return (is_cas || is_ldadd).then_some([SKIP_WITHOUT_ATOMICS, SKIP_BREAKPOINT]);
    } else if !is_cas {
        return None;
    }

    let source = if first >> 21 == MOVE >> 21 { first >> 16 & 31 } else { first >> 5 & 31 };
    let expected = atomic >> 16 & 31;
    let idioms = [
        [MOVE | source << 16 | expected, MOVE_BREAKPOINT | source << 5],
        [EXTEND | source << 5 | expected, EXTEND_BREAKPOINT | source << 5],
    ];
    idioms.into_iter().find(|forms| forms.contains(&first))
}

fn read_idiom(address: u64) -> Option<[u32; 2]> {
    match_idiom(read_instruction(address)?, read_instruction(address + INSTRUCTION_BYTES)?)
}

/// Reports the offset of each idiom without a breakpoint.
pub(crate) fn find(code: &[u8], report: &mut dyn FnMut(usize)) {
    for (index, pair) in code.as_chunks().0.windows(2).enumerate() {
        let [first, atomic] = [pair[0], pair[1]].map(u32::from_le_bytes);
        if match_idiom(first, atomic).is_some_and(|[original, _]| original == first) {
            report(index * INSTRUCTION_BYTES as usize);
        }
    }
}

pub(crate) fn set_breakpoint(address: u64) {
    if let Some([_, breakpoint]) = read_idiom(address) {
        write_instruction(address, breakpoint);
    }
}

pub(crate) fn remove_breakpoint(address: u64) {
    if let Some([original, _]) = read_idiom(address) {
        write_instruction(address, original);
    }
}

fn write_instruction(address: u64, instruction: u32) {
    if write_memory(address, &instruction.to_le_bytes()) {
        // SAFETY: the address is mapped, and these instructions only update the caches.
        unsafe { asm!("dc cvau, {0}; dsb ish; ic ivau, {0}; dsb ish; isb", in(reg) address) };
    }
}

/// If a trap comes from such a breakpoint, executes the replaced instruction, and returns its
/// address and a hash of the caller's place.
pub(crate) fn identify(frame: &mut SignalFrame) -> Option<(u64, u32)> {
    let address = frame.instruction();
    let [original, breakpoint] = read_idiom(address)?;
    let atomic = read_instruction(address + INSTRUCTION_BYTES)?;

    frame.registers[PC] += INSTRUCTION_BYTES;
    let source = frame.operand(breakpoint >> 5);
    match breakpoint & !(31 << 5) {
        MOVE_BREAKPOINT => frame.set_operand(original, source),
        EXTEND_BREAKPOINT => frame.set_operand(original, i64::from(source as i32) as u64),
        _ if frame.operand(original) as u32 == 0 => frame.registers[PC] += 2 * INSTRUCTION_BYTES,
        _ => {}
    }

    // All callers of a lock share its instruction, but their stacks have different depths.
    let depth = frame.registers[SP] % STACK_ALIGNMENT / 8;
    Some((address, atomic & !0xff | depth as u32))
}
