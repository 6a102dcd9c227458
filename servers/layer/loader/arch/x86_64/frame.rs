//! The registers that the kernel saves for a signal handler, and restores when it returns.
//!
//! A thread's *context* is its thread pointer, these registers, and its floating-point state.

use alloc::vec::Vec;
use core::arch::asm;

use squall_kernel::{Args, Delivery};

use super::super::{
    copy_failed, copy_may_fault, mix, read_memory, to_bytes, to_words, write_memory,
};

pub(super) const RDI: usize = 8;
pub(super) const RSI: usize = 9;
pub(super) const RBX: usize = 11;
pub(super) const RDX: usize = 12;
pub(super) const RAX: usize = 13;
pub(super) const RCX: usize = 14;
pub(super) const R8: usize = 0;
pub(super) const R9: usize = 1;
const R10: usize = 2;
const R11: usize = 3;
const RBP: usize = 10;
pub(super) const RSP: usize = 15;
pub(super) const RIP: usize = 16;
const FLAGS: usize = 17;
/// The number of registers in a context. The rest describe segments and the last fault.
const SAVED: usize = 18;
const FLOATING_POINT_OFFSET: usize = 8 * (1 + SAVED);

const TRAP_FLAG: u64 = 0x100;
const TRAP_TRACE: i32 = 2;
const DIRECTION_FLAG: u64 = 0x400;
const SYSCALL_BYTES: u64 = 2;
const RED_ZONE_BYTES: u64 = 128;
/// The size of `ucontext_t` and `siginfo_t` together, and the size of the former in words.
const HANDLER_FRAME_BYTES: u64 = 432;
const CONTEXT_WORDS: usize = 38;
/// The offsets in an XSAVE area of its total size, and of the set of features that are in use.
const XSAVE_SIZE: usize = 468;
const XSAVE_FEATURES: usize = 512;
const MXCSR: usize = 24;
const XMM_REGISTERS: usize = 160;
const DEFAULT_MXCSR: u32 = 0x1f80;

/// `ucontext_t`.
#[repr(C)]
pub(crate) struct SignalFrame {
    header: [u64; 5],
    pub(super) registers: [u64; 23],
    floating_point: *mut u8,
}

fn thread_pointer() -> u64 {
    let value;
    // SAFETY: `trap_instructions` has checked that the instruction is enabled.
    unsafe { asm!("rdfsbase {}", out(reg) value, options(nomem, nostack, preserves_flags)) };
    value
}

fn set_thread_pointer(value: u64) {
    // SAFETY: as in `thread_pointer`. The loader itself has no thread-local storage.
    unsafe { asm!("wrfsbase {}", in(reg) value, options(nomem, nostack, preserves_flags)) };
}

/// Puts an XSAVE area into the state in which programs and signal handlers start.
fn reset_floating_point(area: &mut [u8]) {
    area[MXCSR..MXCSR + 4].copy_from_slice(&DEFAULT_MXCSR.to_le_bytes());
    // The second byte has the bit for protection keys, which must keep their value.
    area[XSAVE_FEATURES] = 0;
}

impl SignalFrame {
    fn floating_point(&mut self) -> &mut [u8] {
        // SAFETY: the kernel has saved an XSAVE area there, which records its own size. Every CPU
        // that has the instructions for the thread pointer has XSAVE.
        unsafe {
            let size = self.floating_point.add(XSAVE_SIZE).cast::<u32>().read_unaligned();
            core::slice::from_raw_parts_mut(self.floating_point, size as usize)
        }
    }

    pub(crate) const fn instruction(&self) -> u64 {
        self.registers[RIP]
    }

    /// Returns the number and the arguments of the call that was trapped.
    pub(crate) fn call(&mut self) -> (u64, Args) {
        // It holds the flags, which show whether the thread was being stepped through.
        self.registers[R11] &= !TRAP_FLAG;
        (self.registers[RAX], [RDI, RSI, RDX, R10, R8, R9].map(|index| self.registers[index]))
    }

    pub(crate) const fn set_result(&mut self, result: i64) {
        self.registers[RAX] = result as u64;
    }

    pub(crate) const fn repeat_call(&mut self) {
        self.registers[RIP] -= SYSCALL_BYTES;
    }

    pub(crate) const fn is_stepping(&self) -> bool {
        self.registers[FLAGS] & TRAP_FLAG != 0
    }

    /// Returns whether a `SIGTRAP` with this code ends a step.
    #[allow(clippy::unused_self, reason = "ARM64 needs the frame")]
    pub(crate) const fn has_stepped(&self, code: i32) -> bool {
        code == TRAP_TRACE
    }

    pub(crate) fn set_stepping(&mut self, is_on: bool) {
        self.registers[FLAGS] = self.registers[FLAGS] & !TRAP_FLAG | (u64::from(is_on) * TRAP_FLAG);
    }

    /// A loop may count in a vector register alone, so those are included.
    pub(crate) fn hash_registers(&mut self) -> u64 {
        let vectors = to_words::<32>(&self.floating_point()[XMM_REGISTERS..]);
        self.registers[..=RIP].iter().copied().chain(vectors).fold(0, mix)
    }

    /// Returns the bits of a call's first floating-point argument, or of its result.
    pub(super) fn first_float(&mut self) -> u64 {
        to_words::<1>(&self.floating_point()[XMM_REGISTERS..])[0]
    }

    /// Makes a copy from or to the program's memory fail, if that is what has faulted.
    pub(crate) fn recover_from_bad_address(&mut self) -> bool {
        let is_copying = self.instruction() == copy_may_fault as *const () as u64;
        if is_copying {
            self.registers[RIP] = copy_failed as *const () as u64;
        }
        is_copying
    }

    pub(crate) fn save(&mut self, context: &mut Vec<u8>) {
        context.clear();
        context.extend(thread_pointer().to_le_bytes());
        self.registers[..SAVED].iter().for_each(|it| context.extend_from_slice(&it.to_le_bytes()));
        context.extend_from_slice(self.floating_point());
    }

    pub(crate) fn restore(&mut self, context: &[u8]) {
        let [tls, registers @ ..] = to_words::<{ 1 + SAVED }>(context);
        set_thread_pointer(tls);
        self.registers[..SAVED].copy_from_slice(&registers);
        self.floating_point().copy_from_slice(&context[FLOATING_POINT_OFFSET..]);
    }

    /// Returns the instruction, stack and frame pointers in a saved context, or else in this frame.
    /// There is no link register.
    pub(crate) fn pointers(&self, context: Option<&[u8]>) -> [u64; 4] {
        let [instruction, stack, frame] = [RIP, RSP, RBP].map(|index| match context {
            Some(context) => to_words::<{ 1 + SAVED }>(context)[1 + index],
            None => self.registers[index],
        });
        [instruction, stack, frame, 0]
    }

    pub(crate) fn copy_context(&mut self, stack: Option<u64>, tls: Option<u64>) -> Vec<u8> {
        let mut context = Vec::new();
        self.save(&mut context);
        for (index, value) in [(0, tls), (1 + RSP, stack)] {
            value.inspect(|it| context[8 * index..][..8].copy_from_slice(&it.to_le_bytes()));
        }
        context
    }

    /// Returns the context of a program that has just been loaded.
    pub(crate) fn first_context(&mut self, entry: u64, stack: u64) -> Vec<u8> {
        let mut words = [0; 1 + SAVED];
        (words[1 + RIP], words[1 + RSP]) = (entry, stack);
        let mut context = [&to_bytes(&words), &*self.floating_point()].concat();
        reset_floating_point(&mut context[FLOATING_POINT_OFFSET..]);
        context
    }

    /// Saves the registers on the program's stack, as the kernel would, and enters a handler.
    /// Returns `false` if the stack has no room.
    pub(crate) fn call_handler(&mut self, delivery: &Delivery) -> bool {
        let (number, info) = delivery.signal();
        let [base, size] = delivery.stack.unwrap_or_default();
        let is_switching = size > 0 && self.registers[RSP].wrapping_sub(base) > size;
        let top = if is_switching {
            base + size
        } else {
            self.registers[RSP].wrapping_sub(RED_ZONE_BYTES)
        };
        let area = top.wrapping_sub(self.floating_point().len() as u64) & !63;
        let context = area.wrapping_sub(HANDLER_FRAME_BYTES) & !15;
        let head = [delivery.restorer, self.header[0], 0, base, 0, size];
        let words = [&head[..], &self.registers, &[area], &[0; 8], &[delivery.mask]].concat();
        let is_saved = write_memory(area, self.floating_point())
            && write_memory(context.wrapping_sub(8), &[to_bytes(&words), info].concat());
        reset_floating_point(self.floating_point());
        let registers = &mut self.registers;
        (registers[RIP], registers[RSP]) = (delivery.handler, context.wrapping_sub(8));
        (registers[RDI], registers[RDX], registers[RAX]) = (number.into(), context, 0);
        registers[RSI] = context.wrapping_add(8 * CONTEXT_WORDS as u64);
        registers[FLAGS] &= !DIRECTION_FLAG;
        is_saved
    }

    /// Undoes [`SignalFrame::call_handler`], with the handler's changes. Returns the saved mask.
    pub(crate) fn return_from_handler(&mut self) -> Option<u64> {
        let mut bytes = [0; 8 * CONTEXT_WORDS];
        read_memory(self.registers[RSP], &mut bytes).then_some(())?;
        let words = to_words::<CONTEXT_WORDS>(&bytes);
        self.registers[..SAVED].copy_from_slice(&words[5..5 + SAVED]);
        read_memory(words[28], self.floating_point()).then_some(words[37])
    }
}
