//! The interface to the processor and the real kernel: registers, call numbers and layouts.
//!
//! Each architecture's directory defines the same items, and the assembly routines declared here.

mod call_sites;
mod calls;
#[cfg_attr(target_arch = "aarch64", path = "aarch64/mod.rs")]
#[cfg_attr(target_arch = "x86_64", path = "x86_64/mod.rs")]
mod cpu;
mod table;

use alloc::vec::Vec;
use core::ops::Range;

use squall_kernel::{Args, Stat};

pub(super) use self::call_sites::{call_site, clock_caller};
pub(super) use self::calls::*;
pub(super) use self::cpu::*;

const NOBODY: u32 = 65_534;
const SECOND: u64 = 1_000_000_000;

unsafe extern "C" {
    fn gate_start(number: u64, args: &Args) -> i64;
    fn leave_handler();
    fn gate_end();
    /// Returns `false` if an address is bad; see [`SignalFrame::recover_from_bad_address`].
    fn copy_memory(to: u64, from: u64, length: usize) -> bool;
    fn copy_may_fault();
    fn copy_failed();
    /// These record their caller, and pass its frame pointer to the vDSO as a third argument.
    fn enter_clock_gettime();
    fn enter_gettimeofday();
}

/// Makes a real system call. `system.rs` has safe forms of most that the loader needs.
///
/// # Safety
/// The call must not write to, unmap or protect memory to which a reference exists, unless the
/// caller holds that reference exclusively and passes the memory's true length.
pub(super) unsafe fn call<const N: usize>(number: u64, args: [u64; N]) -> i64 {
    let args: Args = core::array::from_fn(|index| args.get(index).copied().unwrap_or(0));
    // SAFETY: the gate follows the C calling convention, and the caller vouches for the effects.
    unsafe { gate_start(number, &args) }
}

pub(super) fn plain_call<const N: usize>(PlainCall(number): PlainCall, args: [u64; N]) -> i64 {
    // SAFETY: such a call does not access memory.
    unsafe { call(number, args) }
}

pub(super) fn exit(code: u64) -> ! {
    loop {
        plain_call(EXIT_GROUP, [code]);
    }
}

pub(super) fn gate() -> Range<u64> {
    gate_start as *const () as u64..gate_end as *const () as u64
}

/// Returns the address to which the loader's signal handlers return.
pub(super) fn restorer() -> u64 {
    leave_handler as *const () as u64
}

pub(super) fn read_memory(address: u64, buffer: &mut [u8]) -> bool {
    // SAFETY: only the buffer is written, and a bad address makes the copy return `false`.
    unsafe { copy_memory(buffer.as_mut_ptr() as u64, address, buffer.len()) }
}

/// Writes to the program's memory. Returns `false` if an address is bad, or one of the loader's.
pub(super) fn write_memory(address: u64, bytes: &[u8]) -> bool {
    if super::address_space::is_reserved(address, bytes.len() as u64) {
        return false;
    }
    // SAFETY: no Rust reference to the program's memory exists, and a bad address makes the copy
    // return `false`.
    unsafe { copy_memory(address, bytes.as_ptr() as u64, bytes.len()) }
}

/// Returns the user or group id that a program sees. Many servers refuse to run as root.
const fn as_seen(id: u32) -> u32 {
    if id == 0 { NOBODY } else { id }
}

pub(super) fn credentials() -> [u32; 2] {
    [GETEUID, GETEGID].map(|number| as_seen(plain_call(number, []) as u32))
}

fn to_bytes(words: &[u64]) -> Vec<u8> {
    words.iter().flat_map(|word| word.to_le_bytes()).collect()
}

fn to_words<const N: usize>(bytes: &[u8]) -> [u64; N] {
    core::array::from_fn(|index| u64::from_le_bytes(bytes.as_chunks().0[index]))
}

const fn mix(hash: u64, word: u64) -> u64 {
    (hash ^ hash >> 29 ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}

pub(super) fn decode_stat(bytes: &[u8]) -> Stat {
    let words = to_words::<13>(bytes);
    let mut stat = decode_attributes([words[2], words[3], words[4], words[5]]);
    [stat.device, stat.inode, stat.size] = [words[0], words[1], words[6]];
    stat.allocated = words[8].saturating_mul(512);
    stat.modified = words[11].wrapping_mul(SECOND).wrapping_add(words[12]);
    stat
}

pub(super) fn encode_stat(stat: &Stat) -> Vec<u8> {
    let owner = if stat.has_modeled_owner { stat.owner } else { stat.owner.map(as_seen) };
    let identity = [stat.device, stat.inode];
    let attributes = encode_attributes(stat, owner.map(u64::from));
    let sizes = [stat.size, 4_096, stat.size.div_ceil(512)];
    let times = [stat.accessed, None, stat.changed].map(|time| time.unwrap_or(stat.modified));
    let times = times.map(|ns| [ns / SECOND, ns % SECOND]);
    to_bytes(&[&identity[..], &attributes, &sizes, times.as_flattened(), STAT_PADDING].concat())
}
