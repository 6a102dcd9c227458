//! The parts of the loader that are specific to ARM64.

pub(crate) mod atomics;
pub(crate) mod foreign_breakpoints;
mod frame;
mod instructions;
mod stepping;

use core::arch::{asm, global_asm};
use core::sync::atomic::AtomicU64;

use squall_kernel::{Args, Stat};

pub(crate) use self::frame::SignalFrame;
pub(crate) use self::instructions::{
    emulate_instruction, restrict_auxiliary_value, trap_instructions,
};
use super::super::vdso;
use super::call_sites::LAST_CALLER;
use super::calls::number_by_name;
use super::{SCHED_YIELD, enter_clock_gettime, enter_gettimeofday, read_memory};

pub(crate) const NAME: &str = "aarch64";
pub(crate) const ELF_MACHINE: u64 = 183;
pub(crate) const EPOLL_EVENT_BYTES: usize = 16;
pub(crate) const O_NOFOLLOW: u64 = 0o100_000;
pub(crate) const HAS_HARDWARE_STEPPING: bool = false;
/// The version that programs look for, and its ELF hash.
pub(crate) const VDSO_VERSION: (&str, u64) = ("LINUX_2.6.39", 0x75f_cb89);
pub(crate) const VDSO_FUNCTIONS: [(&str, *const ()); 3] = [
    ("__kernel_clock_gettime", enter_clock_gettime as _),
    ("__kernel_gettimeofday", enter_gettimeofday as _),
    ("__kernel_rt_sigreturn", signal_trampoline as _),
];
pub(super) const TABLE_COLUMN: usize = 1;
pub(super) const STAT_PADDING: &[u64] = &[0];

const INSTRUCTION_BYTES: u64 = 4;
/// `brk #0`. Its 16-bit operand starts at bit 5.
const BRK: u32 = 0xd420_0000;

/// The `x28` of the vDSO's caller. Go's signal handlers expect the goroutine there.
static CALLER_X28: AtomicU64 = AtomicU64::new(0);

// The gate holds the only instructions whose system calls reach the real kernel.
global_asm!(
    ".globl gate_start, leave_handler, gate_end, signal_trampoline",
    ".globl copy_memory, copy_may_fault, copy_failed",
    ".balign 4",
    "gate_start: mov x8, x0",
    "ldp x4, x5, [x1, 32]; ldp x2, x3, [x1, 16]; ldp x0, x1, [x1]",
    "svc 0; ret",
    // The kernel reports the address after a call, so that must lie in the gate too.
    "leave_handler: mov x8, {sigreturn}; svc 0; udf 0",
    "gate_end:",
    // A program's handlers return here. Unwinders recognize exactly these two instructions.
    "signal_trampoline: mov x8, {sigreturn}; svc 0",
    "copy_memory: b 3f",
    "copy_may_fault:",
    "2: ldr q0, [x1], 16; str q0, [x0], 16; sub x2, x2, 16",
    "3: cmp x2, 16; b.hs 2b",
    "4: cbz x2, 5f; ldrb w3, [x1], 1; strb w3, [x0], 1; sub x2, x2, 1; b 4b",
    "5: mov w0, 1; ret",
    "copy_failed: mov w0, 0; ret",
    sigreturn = const number_by_name("rt_sigreturn"),
);

global_asm!(
    ".globl enter_clock_gettime, enter_gettimeofday",
    ".balign 4",
    ".macro record_caller",
    "adrp x3, {caller}; add x3, x3, :lo12:{caller}",
    "mov x2, sp; stp x30, x2, [x3]; str x29, [x3, 16]",
    "adrp x3, {x28}; str x28, [x3, :lo12:{x28}]; mov x2, x29",
    ".endm",
    "enter_clock_gettime: record_caller; b {clock_gettime}",
    "enter_gettimeofday: record_caller; b {gettimeofday}",
    ".purgem record_caller",
    caller = sym LAST_CALLER,
    x28 = sym CALLER_X28,
    clock_gettime = sym vdso::clock_gettime,
    gettimeofday = sym vdso::gettimeofday,
);

unsafe extern "C" {
    fn signal_trampoline();
}

/// Makes a trapped `sched_yield`, as a program would.
pub(crate) fn trap() {
    // SAFETY: the call has no arguments, and changes only the declared registers. Other threads may
    // change any memory meanwhile, including `CALLER_X28`, which is therefore stored again.
    unsafe {
        asm!(
            "ldr x28, [{saved}]; svc 0; str x28, [{saved}]",
            saved = in(reg) CALLER_X28.as_ptr(),
            in("x8") SCHED_YIELD,
            out("x0") _,
            out("x28") _,
        );
    }
}

fn read_instruction(address: u64) -> Option<u32> {
    let mut bytes = [0; 4];
    read_memory(address, &mut bytes).then(|| u32::from_le_bytes(bytes))
}

/// Returns the arguments in the order of x86-64, which the model uses.
pub(super) const fn normalize_clone_args([flags, stack, parent, tls, child, _]: Args) -> Args {
    [flags, stack, parent, child, tls, 0]
}

/// Decodes the words of `struct stat` between the inode number and the size.
pub(super) fn decode_attributes([mode_and_links, owner, device, _]: [u64; 4]) -> Stat {
    let mut stat = Stat::default();
    stat.links = mode_and_links >> 32;
    stat.mode = mode_and_links as u32;
    stat.owner = [owner as u32, (owner >> 32) as u32];
    stat.represented_device = device;
    stat
}

pub(super) fn encode_attributes(stat: &Stat, [user, group]: [u64; 2]) -> [u64; 4] {
    [stat.links << 32 | u64::from(stat.mode), group << 32 | user, stat.represented_device, 0]
}
