//! The instructions whose results differ between runs: the counter, random numbers, the identity
//! of the core, and pointer authentication.

use super::super::super::state::{Machine, with_shared};
use super::super::{PRCTL, SECOND, call};
use super::frame::PC;
use super::{INSTRUCTION_BYTES, SignalFrame, read_instruction};

const AT_HWCAP: u64 = 16;
const AT_HWCAP2: u64 = 26;
const AT_MINSIGSTKSZ: u64 = 51;
const MINSIGSTKSZ: u64 = 5_120;
/// The features of a Neoverse N1, which Apple's CPUs also have, without `CPUID`, the event stream
/// and `SSBS`. SVE, SME and `RNDR` are newer.
const VISIBLE_FEATURES: u64 = 0x11_97fb;
const HWCAP_PACA: u64 = 1 << 30;

const PR_SET_TSC: u64 = 26;
const PR_TSC_SIGSEGV: u64 = 2;
const PR_PAC_SET_ENABLED_KEYS: u64 = 60;
const ADDRESS_KEYS: u64 = 0xf;
/// The code of a fault that is not about an address.
const SI_KERNEL: i32 = 0x80;
const CLOCK_MONOTONIC: u64 = 1;

/// `mrs` from these registers, without the destination.
const READ_CNTFRQ: u32 = 0xd53b_e000;
const READ_CNTVCT: u32 = 0xd53b_e040;
const READ_CNTVCTSS: u32 = 0xd53b_e0c0;

/// Returns an entry of the auxiliary vector as programs see it.
pub(crate) const fn restrict_auxiliary_value(key: u64, value: u64) -> u64 {
    match key {
        AT_HWCAP => value & VISIBLE_FEATURES,
        AT_HWCAP2 => 0,
        AT_MINSIGSTKSZ => MINSIGSTKSZ,
        _ => value,
    }
}

/// Makes the counter fault, which works since Linux 6.12. On older kernels, a program that reads it
/// shows by differing between two trial runs.
pub(crate) fn trap_instructions(machine: &Machine) -> Result<(), &'static str> {
    // SAFETY: this option takes no address.
    unsafe { call(PRCTL, [PR_SET_TSC, PR_TSC_SIGSEGV]) };

    // Each loader gets new keys, which would invalidate the signed pointers in a snapshot.
    let has_keys = machine.auxiliary_value(AT_HWCAP) & HWCAP_PACA != 0;
    // SAFETY: this option takes no address, and the loader signs no pointers.
    if has_keys && unsafe { call(PRCTL, [PR_PAC_SET_ENABLED_KEYS, ADDRESS_KEYS, 0]) } != 0 {
        return Err("needs Linux 5.13 to turn off pointer authentication");
    }
    Ok(())
}

/// Executes the instruction that has faulted, if it reads the counter, which runs at 1 GHz.
pub(crate) fn emulate_instruction(frame: &mut SignalFrame, code: i32) -> bool {
    if code != SI_KERNEL {
        return false;
    }
    let instruction = read_instruction(frame.instruction()).unwrap_or(0);
    let value = match instruction & !31 {
        READ_CNTFRQ => SECOND,
        READ_CNTVCT | READ_CNTVCTSS => {
            with_shared(|shared| shared.kernel.read_clock(CLOCK_MONOTONIC)).unwrap_or(0)
        }
        _ => return false,
    };

    frame.set_operand(instruction, value);
    frame.registers[PC] += INSTRUCTION_BYTES;
    true
}
