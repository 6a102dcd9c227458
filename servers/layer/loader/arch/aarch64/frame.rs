//! The registers that the kernel saves for a signal handler, and restores when it returns.
//!
//! A thread's *context* is its thread pointer, its general registers and its vector registers.
//! Programs are told that the CPU has neither SVE nor SME, so they have no other state.

use alloc::vec::Vec;
use core::arch::asm;

use squall_kernel::{Args, Delivery};

use super::super::{
    copy_failed, copy_may_fault, mix, read_memory, to_bytes, to_words, write_memory,
};
use super::{INSTRUCTION_BYTES, signal_trampoline};

const CALL_NUMBER: usize = 8;
const FP: usize = 29;
const LR: usize = 30;
pub(super) const SP: usize = 31;
pub(super) const PC: usize = 32;
const PSTATE: usize = 33;
const REGISTERS: usize = 34;
/// The status and control registers, which share a word, and 32 vectors.
const VECTOR_WORDS: usize = 65;
const CONTEXT_WORDS: usize = 1 + REGISTERS + VECTOR_WORDS;

/// The bits of `PSTATE` that a program's handler can change.
const CONDITION_FLAGS: u64 = 0xf000_0000;
/// The size and the magic number of `struct fpsimd_context`.
const VECTOR_HEADER: u64 = 528 << 32 | 0x4650_8001;
/// The sizes of `siginfo_t`, of a whole `ucontext_t`, and of a frame record.
const INFO_BYTES: u64 = 128;
const USER_CONTEXT_BYTES: u64 = 4_560;
const RECORD_BYTES: u64 = 16;
/// The positions in [`SignalFrame`], in words.
const MASK_INDEX: usize = 5;
const REGISTERS_INDEX: usize = 23;
const VECTORS_INDEX: usize = REGISTERS_INDEX + REGISTERS + 2;
const FRAME_WORDS: usize = VECTORS_INDEX + VECTOR_WORDS;

/// The start of `ucontext_t`.
#[repr(C)]
pub(crate) struct SignalFrame {
    header: [u64; REGISTERS_INDEX - 1],
    fault_address: u64,
    pub(super) registers: [u64; REGISTERS],
    padding: u64,
    vector_header: u64,
    vectors: [u64; VECTOR_WORDS],
}

fn thread_pointer() -> u64 {
    let value;
    // SAFETY: any program may read this register.
    unsafe { asm!("mrs {}, tpidr_el0", out(reg) value, options(nomem, nostack, preserves_flags)) };
    value
}

fn set_thread_pointer(value: u64) {
    // SAFETY: the loader itself has no thread-local storage.
    unsafe { asm!("msr tpidr_el0, {}", in(reg) value, options(nomem, nostack, preserves_flags)) };
}

impl SignalFrame {
    pub(crate) const fn instruction(&self) -> u64 {
        self.registers[PC]
    }

    /// Returns the register that the lowest five bits select. Number 31 is the zero register.
    pub(super) fn operand(&self, field: u32) -> u64 {
        self.registers[..SP].get(field as usize & 31).copied().unwrap_or(0)
    }

    pub(super) fn set_operand(&mut self, field: u32, value: u64) {
        if let Some(register) = self.registers[..SP].get_mut(field as usize & 31) {
            *register = value;
        }
    }

    /// Returns the number and the arguments of the call that was trapped.
    pub(crate) fn call(&self) -> (u64, Args) {
        let number = self.registers[CALL_NUMBER] as u32;
        (number.into(), core::array::from_fn(|index| self.registers[index]))
    }

    pub(crate) const fn set_result(&mut self, result: i64) {
        self.registers[0] = result as u64;
    }

    /// A repeated call has had no result, so its first argument is intact.
    pub(crate) const fn repeat_call(&mut self) {
        self.registers[PC] -= INSTRUCTION_BYTES;
    }

    pub(crate) fn hash_registers(&self) -> u64 {
        self.registers[..=PC].iter().chain(&self.vectors).copied().fold(0, mix)
    }

    /// Makes a copy from or to the program's memory fail, if that is what has faulted.
    pub(crate) fn recover_from_bad_address(&mut self) -> bool {
        let routine = copy_may_fault as *const () as u64..copy_failed as *const () as u64;
        let is_copying = routine.contains(&self.instruction());
        if is_copying {
            self.registers[PC] = routine.end;
        }
        is_copying
    }

    pub(crate) fn save(&self, context: &mut Vec<u8>) {
        context.clear();
        for word in [thread_pointer()].iter().chain(&self.registers).chain(&self.vectors) {
            context.extend_from_slice(&word.to_le_bytes());
        }
    }

    pub(crate) fn restore(&mut self, context: &[u8]) {
        assert!(self.vector_header == VECTOR_HEADER, "the kernel saves the vectors first");

        let [tls, words @ ..] = to_words::<CONTEXT_WORDS>(context);
        set_thread_pointer(tls);
        self.registers.copy_from_slice(&words[..REGISTERS]);
        self.vectors.copy_from_slice(&words[REGISTERS..]);
    }

    /// Returns the instruction, stack and frame pointers and the link register in a saved context,
    /// or else in this frame.
    pub(crate) fn pointers(&self, context: Option<&[u8]>) -> [u64; 4] {
        let registers = context.map_or(self.registers, |context| to_words(&context[8..]));
        [PC, SP, FP, LR].map(|index| registers[index])
    }

    pub(crate) fn copy_context(&self, stack: Option<u64>, tls: Option<u64>) -> Vec<u8> {
        let mut registers = self.registers;
        registers[SP] = stack.unwrap_or(registers[SP]);
        to_bytes(&[&[tls.unwrap_or_else(thread_pointer)], &registers[..], &self.vectors].concat())
    }

    /// Returns the context of a program that has just been loaded.
    pub(crate) fn first_context(&self, entry: u64, stack: u64) -> Vec<u8> {
        let mut words = [0; CONTEXT_WORDS];
        words[1 + PC] = entry;
        words[1 + SP] = stack;
        words[1 + PSTATE] = self.registers[PSTATE] & !CONDITION_FLAGS;
        to_bytes(&words)
    }

    /// Saves the registers on the program's stack, as the kernel would, and enters a handler.
    /// Returns `false` if the stack has no room.
    pub(crate) fn call_handler(&mut self, delivery: &Delivery) -> bool {
        let (number, info) = delivery.signal();
        let [base, size] = delivery.stack.unwrap_or_default();
        let is_switching = size > 0 && self.registers[SP].wrapping_sub(base) > size;
        let top = if is_switching { base + size } else { self.registers[SP] };
        let record = top.wrapping_sub(RECORD_BYTES) & !15;
        let context = record.wrapping_sub(USER_CONTEXT_BYTES);
        let bottom = context.wrapping_sub(INFO_BYTES);

        // The additional word ends the list of register sets.
        let mut words = [0; FRAME_WORDS + 1];
        words[..=MASK_INDEX].copy_from_slice(&[0, 0, base, 0, size, delivery.mask]);
        words[REGISTERS_INDEX - 1] = self.fault_address;
        words[REGISTERS_INDEX..][..REGISTERS].copy_from_slice(&self.registers);
        words[VECTORS_INDEX - 1] = VECTOR_HEADER;
        words[VECTORS_INDEX..FRAME_WORDS].copy_from_slice(&self.vectors);
        let is_saved = write_memory(record, &to_bytes(&self.registers[FP..=LR]))
            && write_memory(context, &to_bytes(&words))
            && write_memory(bottom, &info);

        self.registers[..3].copy_from_slice(&[number.into(), bottom, context]);
        self.registers[FP] = record;
        self.registers[LR] = match delivery.restorer {
            0 => signal_trampoline as *const () as u64,
            own => own,
        };
        self.registers[SP] = bottom;
        self.registers[PC] = delivery.handler;
        is_saved
    }

    /// Undoes [`SignalFrame::call_handler`], with the handler's changes. Returns the saved mask.
    pub(crate) fn return_from_handler(&mut self) -> Option<u64> {
        let mut bytes = [0; 8 * FRAME_WORDS];
        read_memory(self.registers[SP].wrapping_add(INFO_BYTES), &mut bytes).then_some(())?;
        let words = to_words::<FRAME_WORDS>(&bytes);

        let saved = &words[REGISTERS_INDEX..];
        self.registers[..PSTATE].copy_from_slice(&saved[..PSTATE]);
        self.registers[PSTATE] &= !CONDITION_FLAGS;
        self.registers[PSTATE] |= saved[PSTATE] & CONDITION_FLAGS;
        self.vectors.copy_from_slice(&words[VECTORS_INDEX..]);
        Some(words[MASK_INDEX])
    }
}
