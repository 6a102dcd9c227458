//! Steps through a program with temporary breakpoints, since only a debugger can use the CPU's
//! single-step mode, and containers may forbid `ptrace`.
//!
//! Each possible successor of an instruction gets a breakpoint. A trap between an exclusive load
//! and its store would make the store fail forever, so such a sequence is a single step.

use super::super::super::address_space::is_reserved;
use super::super::super::state::Local;
use super::super::{CLOSE, OPENAT, PWRITE64, call, plain_call};
use super::{BRK, INSTRUCTION_BYTES, SignalFrame, read_instruction};

/// Stepping ends at an exclusive sequence with more instructions, or with more exits.
const SEQUENCE_LENGTH_MAX: usize = 16;
const BREAKPOINTS_MAX: usize = 4;
const O_WRONLY: u64 = 1;
/// The bit that gives the direction of an exclusive access.
const LOAD: u32 = 1 << 22;
const STORE: u32 = 0;

/// The address of each breakpoint or 0, and the instruction that it replaces.
static BREAKPOINTS: [[Local; 2]; BREAKPOINTS_MAX] =
    [const { [Local::new(0), Local::new(0)] }; BREAKPOINTS_MAX];

impl SignalFrame {
    #[allow(clippy::unused_self, reason = "x86-64 needs the frame")]
    pub(crate) fn is_stepping(&self) -> bool {
        BREAKPOINTS[0][0].get() != 0
    }

    /// Returns whether a `SIGTRAP` ends a step.
    pub(crate) fn has_stepped(&self, _code: i32) -> bool {
        has_breakpoint(self.instruction())
    }

    /// Prepares one step, if possible, or cancels it.
    pub(crate) fn set_stepping(&mut self, is_on: bool) {
        for [address, original] in BREAKPOINTS.iter().take_while(|it| it[0].get() != 0) {
            assert!(patch(address.get(), original.get() as u32), "patched code can be restored");
            address.set(0);
        }
        if is_on && self.mark_successors().is_none() {
            self.set_stepping(false);
        }
    }

    fn mark_successors(&self) -> Option<()> {
        let start = self.instruction();
        let step = start..self.end_of_step(start)?;
        for address in step.clone().step_by(INSTRUCTION_BYTES as usize) {
            let target = self.branch_target(address);
            if let Some(target) = target.filter(|it| !(address + 1..step.end).contains(it)) {
                add_breakpoint(target)?;
            }
        }
        add_breakpoint(step.end)
    }

    /// Returns the address after an instruction, or after the exclusive sequence that it starts.
    fn end_of_step(&self, start: u64) -> Option<u64> {
        let next = start + INSTRUCTION_BYTES;
        if !is_exclusive(start, LOAD) {
            return (!is_exclusive(start, STORE)).then_some(next);
        }

        for address in (next..).step_by(INSTRUCTION_BYTES as usize).take(SEQUENCE_LENGTH_MAX) {
            if is_exclusive(address, STORE) {
                return Some(address + INSTRUCTION_BYTES);
            } else if self.branch_target(address).is_some_and(|it| (start..=address).contains(&it))
            {
                // The sequence waits in a loop of its own. Stepping ends if it reaches the store.
                return Some(next);
            }
        }
        None
    }

    fn branch_target(&self, address: u64) -> Option<u64> {
        let instruction = read_instruction(address)?;
        let relative = |lowest: u32, width: u32| {
            let offset = (instruction << (32 - lowest - width)).cast_signed() >> (32 - width);
            Some(address.wrapping_add_signed(4 * i64::from(offset)))
        };
        match instruction >> 24 {
            // `b` and `bl`.
            0x14..=0x17 | 0x94..=0x97 => relative(0, 26),
            // `b.cond`, `cbz` and `cbnz`.
            0x54 | 0x34 | 0x35 | 0xb4 | 0xb5 => relative(5, 19),
            // `tbz` and `tbnz`.
            0x36 | 0x37 | 0xb6 | 0xb7 => relative(5, 14),
            // `br`, `blr` and `ret`. For `retaa`, the result is 0, which ends the stepping.
            0xd6 | 0xd7 => Some(self.operand(instruction >> 5)),
            _ => None,
        }
    }
}

fn is_exclusive(address: u64, direction: u32) -> bool {
    let bits = read_instruction(address).unwrap_or(0) ^ direction;
    // Without the highest bit, the encoding of an exclusive pair is that of `casp`.
    bits & 0x3fe0_0000 == 0x0800_0000 || bits & 0xbfe0_0000 == 0x8820_0000
}

fn has_breakpoint(address: u64) -> bool {
    BREAKPOINTS.iter().any(|[own, _]| own.get() == address)
}

fn add_breakpoint(address: u64) -> Option<()> {
    let instruction = read_instruction(address)?;
    if !has_breakpoint(address) {
        let [slot, original] = BREAKPOINTS.iter().find(|it| it[0].get() == 0)?;
        patch(address, BRK).then_some(())?;
        slot.set(address);
        original.set(instruction.into());
    }
    Some(())
}

/// Overwrites an instruction. Through this file, the kernel ignores the page's protection, and
/// updates the instruction cache.
fn patch(address: u64, instruction: u32) -> bool {
    if is_reserved(address, INSTRUCTION_BYTES) {
        return false;
    }

    // SAFETY: the calls read the path and the instruction, and write only the program's memory.
    unsafe {
        let fd = call(OPENAT, [0, c"/proc/self/mem".as_ptr() as u64, O_WRONLY]) as u64;
        let source = (&raw const instruction) as u64;
        let count = call(PWRITE64, [fd, source, INSTRUCTION_BYTES, address]);
        plain_call(CLOSE, [fd]);
        count as u64 == INSTRUCTION_BYTES
    }
}
