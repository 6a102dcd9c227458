//! The instructions whose results differ between runs: `rdtsc`, and `rdrand` by way of `cpuid`.

use core::arch::x86_64::__cpuid_count;

use super::super::super::state::{Machine, with_shared};
use super::super::calls::number_by_name;
use super::super::{PRCTL, SignalFrame, call, read_memory};
use super::frame::{RAX, RBX, RCX, RDX, RIP};

const ARCH_PRCTL: u64 = number_by_name("arch_prctl");
const AT_HWCAP2: u64 = 26;
const HWCAP2_FSGSBASE: u64 = 2;
const PR_SET_TSC: u64 = 26;
const PR_TSC_SIGSEGV: u64 = 2;
const ARCH_SET_CPUID: u64 = 0x1012;
/// The code of a fault that is not about an address.
const SI_KERNEL: i32 = 0x80;
const CLOCK_MONOTONIC: u64 = 1;

/// Makes these instructions fault. Not every CPU can do that for `cpuid`; a program that then uses
/// `rdrand` shows by differing between two trial runs.
pub(crate) fn trap_instructions(machine: &Machine) -> Result<(), &'static str> {
    if machine.auxiliary_value(AT_HWCAP2) & HWCAP2_FSGSBASE == 0 {
        return Err("needs the FSGSBASE instructions, which this CPU or kernel lacks");
    } else if !trap_time_stamps() {
        return Err("needs rdtsc to be trapped, which this kernel or container forbids");
    }
    allow_cpuid(false);
    Ok(())
}

/// Executes the instruction that has faulted, if it is one of these.
pub(crate) fn emulate_instruction(frame: &mut SignalFrame, code: i32) -> bool {
    let (registers, mut bytes) = (&mut frame.registers, [0; 3]);
    // The last byte may lie beyond the code, and then stays zero.
    read_memory(registers[RIP], &mut bytes);
    registers[RIP] += match bytes {
        _ if code != SI_KERNEL => return false,
        [0x0f, 0xa2, _] => {
            [registers[RAX], registers[RBX], registers[RCX], registers[RDX]] =
                identify_cpu(registers[RAX] as u32, registers[RCX] as u32).map(u64::from);
            2
        }
        [0x0f, 0x31, _] | [0x0f, 0x01, 0xf9] => {
            // The counter runs at 1 GHz.
            let ns = with_shared(|it| it.kernel.read_clock(CLOCK_MONOTONIC)).unwrap_or(0);
            (registers[RAX], registers[RDX]) = (ns & u64::from(u32::MAX), ns >> 32);
            let has_cpu_number = bytes[1] == 1;
            registers[RCX] = if has_cpu_number { 0 } else { registers[RCX] };
            2 + u64::from(has_cpu_number)
        }
        _ => return false,
    };
    true
}

/// Returns what `cpuid` does, without the number of the core, `rdrand`, `rdseed` and `rdpid`.
fn identify_cpu(leaf: u32, subleaf: u32) -> [u32; 4] {
    allow_cpuid(true);
    #[allow(unused_unsafe, reason = "older compilers consider it unsafe")]
    // SAFETY: every x86-64 CPU has the instruction.
    let result = unsafe { __cpuid_count(leaf, subleaf) };
    allow_cpuid(false);
    let [a, b, c, d] = [result.eax, result.ebx, result.ecx, result.edx];
    match leaf {
        1 => [a, b & 0x00ff_ffff, c & !(1 << 30), d],
        7 if subleaf == 0 => [a, b & !(1 << 18), c & !(1 << 22), d],
        0xb | 0x1f | 0x8000_0026 => [a, b, c, 0],
        0x8000_001e => [0, b & !0xff, c & !0xff, d],
        _ => [a, b, c, d],
    }
}

fn trap_time_stamps() -> bool {
    // SAFETY: this option takes no address.
    unsafe { call(PRCTL, [PR_SET_TSC, PR_TSC_SIGSEGV]) == 0 }
}

fn allow_cpuid(is_allowed: bool) {
    // SAFETY: this option takes no address.
    unsafe { call(ARCH_PRCTL, [ARCH_SET_CPUID, is_allowed.into()]) };
}
